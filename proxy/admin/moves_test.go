package admin_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/admin"
	"srsx/proxy/origin/kind"
	"srsx/proxy/origin/mediamtx"
	"srsx/proxy/origin/srs"
	"srsx/proxy/session/routing"
	"srsx/test/kit/waittest"
)

const camPath = "/api/v1/placements/__defaultVhost__/live/cam"

func liveCam() lb.Stream { return lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "cam"} }

func (a api) awaitAnswer(t *testing.T, method, path, body, want string) {
	t.Helper()
	waittest.Eventually(t, path+" has "+want, func() bool {
		_, answer := a.call(method, path, body, "127.0.0.1")
		return strings.Contains(fmt.Sprint(answer), want)
	})
}

func TestAMoveIsVisibleAtEachStep(t *testing.T) {
	for _, succeeds := range []bool{true, false} {
		a := start(t, nil)
		a.addStatic(t, "a", "10.0.0.5")
		lease, err := a.balancer.Acquire(t.Context(), lb.Want{Stream: liveCam(), Publish: true, Movable: true})
		if err != nil {
			t.Fatal(err)
		}
		a.addStatic(t, "b", "10.0.0.6")
		a.call("PUT", "/api/v1/origins/a/drain", "{}", "127.0.0.1")
		a.awaitAnswer(t, "GET", camPath, "", "copies:[map[origin:b origin_name:b replaces:a")
		a.awaitAnswer(t, "GET", camPath, "", "source:srsx")
		a.awaitAnswer(t, "GET", camPath+"/explain", "", "it moves to b at its next key frame")
		if succeeds {
			a.balancer.FeedStarted(lease, "b")
			a.awaitAnswer(t, "GET", camPath+"/explain", "", "an operator moved it there from a")
			a.awaitAnswer(t, "GET", camPath+"/history", "", "kind:moved")
			a.awaitAnswer(t, "GET", camPath, "", "state:leaving")

			a.balancer.FeedEnded(lease, "b", lb.ErrRefused) // as late as MediaMTX
			a.awaitAnswer(t, "GET", "/api/v1/origins/a/plan", "", "b did not keep it, and may have refused its publisher")
		} else {
			a.balancer.FeedEnded(lease, "b", errors.New("its hook said no"))
			a.awaitAnswer(t, "GET", "/api/v1/origins/a/plan", "", "its hook said no")
		}
	}
}

func TestClientsThatCannotMoveAreNamed(t *testing.T) {
	var router *routing.Router
	a := start(t, func(c *admin.Config) { router = routing.New(c.Balancer, routing.Config{}); c.Sessions = router })
	a.addStatic(t, "a", "10.0.0.5")
	for i, want := range []string{"1 of its players must reconnect", "its whip publisher must reconnect"} {
		session, err := router.Open(t.Context(), proxy.Request{Stream: liveCam(), Kind: "whip", Publish: i == 1})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { session.End(nil) })
		a.awaitAnswer(t, "GET", camPath, "", "cannot_move:"+want)
	}
	a.addStatic(t, "b", "10.0.0.6")
	a.awaitAnswer(t, "GET", "/api/v1/origins/a/plan", "", "its whip publisher must reconnect")
	a.awaitAnswer(t, "PUT", camPath, `{"origin":"b"}`, "warnings:[its whip publisher must reconnect]")
}

// fragmentedAtC makes the origin a an SRS, and the others MediaMTX. Only c has fMP4.
type fragmentedAtC struct{}

func (fragmentedAtC) Of(o lb.Origin) kind.Profile {
	if o.ID == "a" {
		return kind.Profile{Kind: srs.Kind{}}
	}
	return kind.Profile{Kind: mediamtx.Kind{}, FragmentedHLS: o.ID == "c"}
}

func (fragmentedAtC) Fleet() kind.Fleet { return kind.Fleet{} }

func TestPlanNamesAnEdgesPullOnceAndOnlyIfItCannotFollow(t *testing.T) {
	for next, want := range map[string]int{"b": 0, "c": 1} {
		var router *routing.Router
		a := start(t, func(c *admin.Config) {
			router = routing.New(c.Balancer, routing.Config{})
			c.Sessions = router
			c.Kinds = fragmentedAtC{}
		})
		a.addStatic(t, "a", "10.0.0.5")
		for _, r := range []proxy.Request{{Kind: "rtmp", Publish: true}, {Kind: "hls", FromPeer: true}, {Kind: "pull", Primary: true, Indirect: true}} {
			r.Stream = liveCam()
			r.Movable = true
			session, err := router.Open(t.Context(), r)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { session.End(nil) })
		}
		a.addStatic(t, next, "10.0.0.6")

		_, plan := a.call("GET", "/api/v1/origins/a/plan", "", "127.0.0.1")
		if got := strings.Count(fmt.Sprint(plan), "load its address again"); got != want {
			t.Errorf("plan for a move to %s = %v; want %d clients that cannot follow", next, plan, want)
		}
	}
}
