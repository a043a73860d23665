//go:build full

package e2e

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"srsx/test/kit/origintest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/redistest"
	"srsx/test/kit/rtctest"
	"srsx/test/kit/waittest"
)

// openConsole opens the console of a peer at a place such as streams/VHOST/APP/NAME.
func openConsole(t *testing.T, ctx context.Context, p *peertest.Peer, place string) { //nolint:revive // t comes first
	t.Helper()
	if err := chromedp.Do(ctx, chromedp.Navigate("http://"+p.System+"/#"+place)); err != nil {
		t.Fatalf("open the console: %v", err)
	}
}

// awaitTrue waits until an expression is true on the page, whose parts may still be
// missing.
func awaitTrue(t *testing.T, ctx context.Context, what, expression string) { //nolint:revive // t comes first
	t.Helper()
	waittest.Within(t, 45*time.Second, what, func() bool {
		is, err := chromedp.Run(ctx, chromedp.Evaluate[bool]("(() => { try { return !!("+expression+") } catch { return false } })()"))
		if err != nil {
			t.Fatalf("%s: %v", what, err)
		}
		return is
	})
}

// read evaluates a string expression on the page.
func read(t *testing.T, ctx context.Context, expression string) string { //nolint:revive // t comes first
	t.Helper()
	text, err := chromedp.Run(ctx, chromedp.Evaluate[string]("String("+expression+")"))
	if err != nil {
		t.Fatalf("%s: %v", expression, err)
	}
	return text
}

// requirePlays checks that the console's player shows two seconds of video.
func requirePlays(t *testing.T, ctx context.Context, tab string) { //nolint:revive // t comes first
	t.Helper()
	button := fmt.Sprintf("[...document.querySelectorAll('#tabs button')].find(b => b.textContent === %q)", tab)
	awaitTrue(t, ctx, "a tab for "+tab, button)
	read(t, ctx, button+".click()")
	awaitTrue(t, ctx, tab+" plays",
		"document.querySelector('video').getVideoPlaybackQuality().totalVideoFrames >= 40 && document.querySelector('video').currentTime >= 2")
}

func TestConsolePlaysStreams(t *testing.T) {
	t.Parallel()
	done := heavy(t)
	peer := peertest.Start(t, peertest.Options{Flags: []string{"-dev"}})
	encode(t, "rtmp://"+peer.RTMP+"/live/studio")
	awaitOK(t, "http://"+peer.HTTP+"/live/studio.m3u8")
	ctx := browser(t, chromedp.WindowSize(1280, 860))
	openConsole(t, ctx, peer, "streams/__defaultVhost__/live/studio")
	requirePlays(t, ctx, "FLV")
	requirePlays(t, ctx, "HLS")
	awaitTrue(t, ctx, "its session in the picture", "document.querySelector('.route').innerText.includes('1 hls')")
	screenshot(t, ctx, "console-player.png")
	read(t, ctx, "document.getElementById('close').click()")
	done()

	waittest.Within(t, 60*time.Second, "the play session ends", func() bool { return peer.Metric(t, "srsx_sessions", `direction="play"`) == 0 })
}

func TestConsolePlaysWebRTC(t *testing.T) {
	t.Parallel()
	heavy(t)
	peer := peertest.Start(t, peertest.Options{})
	rtctest.Start(t, rtctest.Config{Register: peer.Register()})
	peer.AwaitOrigins(t, 1)
	camera := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/html")
		base := "http://" + peer.API
		_, _ = fmt.Fprintf(w, "<script>const WHIP = %q, WHEP = %q, END = %q;</script>%s", base+whip, base+whep, base, conference)
	}))
	defer camera.Close()
	ctx := browser(t, chromedp.Flag("use-fake-device-for-media-stream", true), chromedp.Flag("use-fake-ui-for-media-stream", true),
		chromedp.Flag("allow-loopback-in-peer-connection", true))
	if err := chromedp.Do(ctx, chromedp.Navigate(camera.URL)); err != nil {
		t.Fatalf("open the camera: %v", err)
	}
	awaitTrue(t, ctx, "the camera is published", "window.state.published >= 20")
	tab, end := chromedp.NewContext(ctx)
	defer end()
	openConsole(t, tab, peer, "streams/__defaultVhost__/live/cam")
	requirePlays(t, tab, "WHEP")
}

// The console matches the API, drains an origin, and warns when the majority is lost.
func TestConsoleShowsAndSteersACluster(t *testing.T) {
	t.Parallel()
	heavy(t)
	f := startFleet(t, 3)
	register(t, f, "origin-a", "origin-b")
	for i, name := range []string{"news", "sport", "studio", "harbour", "stage", "match"} {
		publishPattern(t, f.peers[i%3].RTMP, name)
		for n := range 2 + i {
			next := watchRTMP(t, f.peers[n%3], name)
			go func() { // until the test ends its connection
				for {
					if _, err := next(); err != nil {
						return
					}
				}
			}()
		}
	}
	ctx := browser(t, chromedp.WindowSize(1280, 800))
	openConsole(t, ctx, f.peers[0], "streams")
	awaitTrue(t, ctx, "six streams", "document.querySelectorAll('#rows .row').length === 6")
	for name, want := range f.peers[0].Placements(t) {
		row := read(t, ctx, fmt.Sprintf("document.querySelector('[data-stream=\"__defaultVhost__/%s\"]')?.innerText", name))
		if !strings.Contains(row, name) || !strings.Contains(row, want.Origin) || !strings.Contains(row, "live") {
			t.Errorf("row of %s = %q; want it live on %s", name, row, want.Origin)
		}
	}
	screenshot(t, ctx, "console-streams.png")
	openConsole(t, ctx, f.peers[0], "overview")
	awaitTrue(t, ctx, "the sessions of all peers", "document.querySelector('[data-name=Sessions] strong').innerText === '33'")
	if shown, leads := read(t, ctx, "document.querySelector('[data-name=Peers] small').innerText"), f.peers[f.leader(t, 0)].Node; shown != leads+" leads" {
		t.Errorf("leader shown = %s; want %s", shown, leads)
	}
	screenshot(t, ctx, "console.png")
	b := tab{t, ctx}
	requireLinks(b, f)
	requireKickAndMove(b, f)
	requireChartHistory(b, f.peers[1])

	openConsole(t, ctx, f.peers[0], "origins")
	awaitTrue(t, ctx, "a button to drain", "document.getElementById('drain-origin-a')")
	read(t, ctx, "document.getElementById('drain-origin-a').click()")
	if state := f.peers[1].Origins(t)["origin-a"].State; state != "up" {
		t.Errorf("origin is %s before the confirmation", state)
	}
	read(t, ctx, "document.getElementById('confirm').click()")
	waittest.Eventually(t, "the origin drains", func() bool { return f.peers[1].Origins(t)["origin-a"].State == "draining" })
	awaitTrue(t, ctx, "the way back", "document.getElementById('ready-origin-a')")
	screenshot(t, ctx, "console-origins.png")

	if read(t, ctx, "document.getElementById('banner').hidden") != "true" {
		t.Error("a banner warns while all is well")
	}
	f.peers[1].Kill()
	f.peers[2].Kill()
	awaitTrue(t, ctx, "a banner tells of the lost majority", "document.getElementById('banner').innerText.includes('cluster has no leader in reach')")
	b.sees("#ready-origin-a:disabled")
	b.click("nav a")
	b.sees(".tile.bad", "1 of 3", "no leader")
	b.look("console-no-majority")
	openConsole(t, ctx, f.peers[0], "peers")
	awaitTrue(t, ctx, "the failed peers", "[...document.querySelectorAll('main tr')].filter((row) => row.innerText.includes('failed')).length === 2")
	openConsole(t, ctx, f.peers[0], "events")
	for _, dead := range f.peers[1:] {
		awaitTrue(t, ctx, "that "+dead.Node+" failed", fmt.Sprintf("[...document.querySelectorAll('main tr')].some((row) => row.innerText.includes('peer failed') && row.innerText.includes(%q))", dead.Node))
	}
}

// requireLinks goes from a peer to its streams, to an origin, and back to a peer.
func requireLinks(b tab, f *fleet) {
	b.t.Helper()
	peer := f.peers[2].Node // has no session of live/news
	b.click("nav [href='#peers']")
	b.click("[href='#streams?peer=" + peer + "']")
	b.sees("#heading", "through "+peer, "5 of 6")
	b.lacks("#rows", "live/news")
	origin := f.peers[0].Placements(b.t)["live/match"].Origin
	b.click("#scope [href='#streams?origin=" + origin + "']")
	b.sees("#heading", fmt.Sprintf("%d of 6", f.peers[0].Origins(b.t)[origin].Streams))
	b.sees("#scope [href='#streams?peer=" + peer + "']")
}

func requireKickAndMove(b tab, f *fleet) {
	b.t.Helper()
	const cancel, lastViewer = "dialog [autofocus]", "#sessions tbody tr:last-child button"
	openConsole(b.t, b.ctx, f.peers[0], "streams/live/sport")
	b.click("#move")
	b.sees("dialog", "Move live/sport?", "4 sessions")
	b.click(cancel)
	b.click("#sessions tbody button")
	b.sees("dialog", "Kick the publisher")
	b.click(cancel)
	b.click(lastViewer)
	b.click("#confirm")
	b.await("document.querySelectorAll('#sessions tbody tr').length === 3")
	b.sees("#sessions", "publisher")
	b.lacks("#history", "moved")
	b.click("#move")
	b.click("#confirm")
	b.sees("#history", "moved")
}

// requireChartHistory checks that a new page draws traffic from before it was opened.
func requireChartHistory(b tab, p *peertest.Peer) {
	b.t.Helper()
	b.await("performance.now() > 11000") // two of the peers' samples
	openConsole(b.t, b.ctx, p, "overview")
	b.await("window.srsx.model.rates.some((r) => r.out > 0 && r.at < performance.timeOrigin)")
	b.sees(".axis.y", "kbit/s")
	b.sees(".axis.x", ":", "now")
}

// The console warns while Redis is down and clears the warning afterwards.
func TestConsoleWarnsWhileRedisIsDown(t *testing.T) {
	t.Parallel()
	heavy(t)
	server := redistest.Start(t)
	f := startRedisFleet(t, server, 1)
	ctx := browser(t)
	openConsole(t, ctx, f.peers[0], "overview")
	const quiet = "document.getElementById('link').innerText === 'connected' && document.getElementById('banner').hidden"
	awaitTrue(t, ctx, "that all is well", quiet)
	server.Kill()
	awaitTrue(t, ctx, "a banner tells of the dead Redis", "!document.getElementById('banner').hidden && document.getElementById('banner').innerText.includes('redis is out of reach')")
	server.Restart(t)
	awaitTrue(t, ctx, "the banner goes when Redis is back", quiet)
}

func TestPagesWithoutAnOriginShowHowToRegister(t *testing.T) {
	t.Parallel()
	heavy(t)
	peer := peertest.Start(t, peertest.Options{})
	origintest.Start(t, origintest.Config{DeviceID: "<b>origin-a", IP: "203.0.113.5", Register: peer.Register()})
	b := newTab(t)
	b.emulate(phoneWidth, "light")
	for name, address := range map[string]string{
		"console": peer.System, "origins": peer.System + "/#origins", "streams": peer.System + "/#streams", "player": peer.HTTP,
	} {
		b.open("http://" + address)
		b.sees("main", "heartbeat {", peer.Register(), "<b>origin-a", "add 203.0.113.5 to -origin-allow")
		b.look("empty-" + name)
	}
}
