//go:build full

package e2e

import (
	"testing"

	"github.com/chromedp/chromedp"

	"srsx/lb"
	"srsx/proxy/admin"
)

func TestConsoleShowsMovesAndFoundStreams(t *testing.T) {
	t.Parallel()
	heavy(t)
	p := servePage(t, 0, admin.Access{})
	ctx := browser(t, chromedp.WindowSize(1280, 800))
	shows := func(id, pattern string) {
		t.Helper()
		awaitTrue(t, ctx, pattern, "/"+pattern+"/s.test(document.getElementById('"+id+"').innerText)")
	}
	click := func(id string) {
		t.Helper()
		awaitTrue(t, ctx, id, "document.getElementById('"+id+"')")
		read(t, ctx, "document.getElementById('"+id+"').click()")
	}
	p.open(t, ctx, "streams?origin=vid-1")
	awaitTrue(t, ctx, "the streams", "window.srsx.model.streamsLoaded")
	cam := lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "cam"}
	own := lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "own"}
	lease, err := p.balancer.Acquire(t.Context(), lb.Want{Stream: cam, Publish: true, Movable: true, Avoid: []lb.OriginID{"vid-2"}})
	if err == nil {
		err = p.balancer.Adopt(t.Context(), "vid-1", own)
	}
	if err != nil {
		t.Fatal(err)
	}
	shows("rows", "own.*origin-1 .found")
	click("drain-vid-1")
	click("confirm")
	shows("dialog", "cannot move: live.own")
	shows("rows", "cam.*moving.*origin-1, origin-2")
	p.balancer.FeedStarted(lease, "vid-2")
	read(t, ctx, "document.querySelector('#rows a').click()")
	shows("route", "origin-2.*origin-1.*leaving")
	p.balancer.FeedEnded(lease, "vid-1", nil)
	shows("found", "1 of 2")
}
