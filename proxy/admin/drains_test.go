package admin_test

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/admin"
	"srsx/proxy/session/routing"
	"srsx/test/kit/grouptest"
	"srsx/test/kit/routertest"
)

// startForDrains returns an API with the origin a, and a function that opens sessions.
func startForDrains(t *testing.T, change func(*admin.Config)) (api, func(name string, r proxy.Request) proxy.Session) {
	t.Helper()
	var router *routing.Router
	a := start(t, func(c *admin.Config) {
		router = routing.New(c.Balancer, routing.Config{})
		c.Sessions = router
		c.Node = "p"
		if change != nil {
			change(c)
		}
	})
	a.addStatic(t, "a", "10.0.0.5")
	return a, func(name string, r proxy.Request) proxy.Session {
		r.Stream = lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: name}
		r.Client = netip.MustParseAddrPort("192.0.2.1:7")
		session, err := router.Open(t.Context(), r)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { session.End(nil) })
		return session
	}
}

func (a api) requireAnswer(t *testing.T, method, path, body string, wants ...string) {
	t.Helper()
	_, answer := a.call(method, path, body, "127.0.0.1")
	for _, want := range wants {
		if !strings.Contains(fmt.Sprint(answer), want) {
			t.Errorf("%s %s = %v; want %s", method, path, answer, want)
		}
	}
}

const planOfA = "/api/v1/origins/a/plan"

func TestPlanNamesTheClientsThatCannotFollow(t *testing.T) {
	a, open := startForDrains(t, nil)
	withSRT := routertest.StaticOrigin("a", "10.0.0.5:1935", "")
	withSRT.Endpoints.SRT = []string{"udp://10.0.0.5:10080"}
	withSRT.Endpoints.RTSP = []string{"10.0.0.5:8554"}
	if err := a.balancer.Register(t.Context(), lb.Registration{Origin: withSRT, Replace: true}); err != nil {
		t.Fatal(err)
	}
	open("cam", proxy.Request{Kind: "rtmp", Publish: true, Movable: true})
	open("cam", proxy.Request{Kind: "rtmp", Movable: true})
	open("cam", proxy.Request{Kind: "whep"})
	open("cam", proxy.Request{Kind: "srt", Protocol: lb.SRT, Movable: true})
	open("cam", proxy.Request{Kind: "rtsp", Protocol: lb.RTSP, Movable: true})
	a.requireAnswer(t, "GET", planOfA, "", "cannot_move:map[clients:[] silent:[] total:0]") // without another origin, the stream stays

	a.addStatic(t, "b", "10.0.0.6")
	a.requireAnswer(t, "GET", planOfA, "", "client:192.0.2.1:7 display:live/cam", "silent:[] total:3]", "token has expired",
		"reason:the next origin does not serve rtsp",
		"kind:whep origin:a origin_name:a peer:p publish:false reason:its connection cannot change origins",
		"kind:srt origin:a origin_name:a peer:p publish:false reason:the next origin does not serve srt")
	a.requireAnswer(t, "PUT", "/api/v1/origins/a/drain", "{}", "clients that cannot move, and are cut when their stream moves: 1")
}

func TestPlanSaysWhichClientsComeBack(t *testing.T) {
	a, open := startForDrains(t, nil)
	register := func(id lb.OriginID, host string) {
		o := routertest.StaticOrigin(id, host+":1935", "")
		o.Endpoints.API = []string{host + ":1985"}
		o.Endpoints.RTC = []string{"udp://" + host + ":8000"}
		o.Endpoints.SRT = []string{"udp://" + host + ":10080"}

		err := a.balancer.Register(t.Context(), lb.Registration{Origin: o, Replace: true})
		if err != nil {
			t.Fatal(err)
		}
	}

	register("a", "10.0.0.5")
	open("cam", proxy.Request{Kind: "whip", Protocol: lb.RTC, Publish: true})
	open("cam", proxy.Request{Kind: "whep", Protocol: lb.RTC})
	open("cam", proxy.Request{Kind: "srt", Protocol: lb.SRT})
	register("b", "10.0.0.6")

	a.requireAnswer(t, "GET", planOfA, "", "OBS only if the origin is MediaMTX", "come back, SRS's page does not", "AES-GCM")
}

func TestPlanIsTrueWhileAMoveIsUnderWay(t *testing.T) {
	a, open := startForDrains(t, nil)
	encoder := open("cam", proxy.Request{Kind: "rtmp", Publish: true, Movable: true})
	a.addStatic(t, "b", "10.0.0.6")
	a.call("PUT", "/api/v1/origins/a/drain", "{}", "127.0.0.1")
	a.awaitAnswer(t, "GET", camPath, "", "state:joining")
	a.requireAnswer(t, "GET", planOfA, "", "homeless:0", "moving:true reason:it goes to b at its next key frame", "to:b")
	encoder.Joined(lb.Origin{ID: "b"}, nil)
	a.awaitAnswer(t, "GET", camPath, "", "state:leaving")
	a.requireAnswer(t, "GET", planOfA, "", "homeless:0", "moving:true reason:it has reached b", "to:b")
}

func TestDrainOfOnlyMovableStreamsLeavesTheOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, open := startForDrains(t, nil)
		encoder := open("cam", proxy.Request{Kind: "rtmp", Publish: true, Movable: true})
		open("whip", proxy.Request{Kind: "whip", Publish: true})
		open("watched", proxy.Request{Kind: "rtmp", Publish: true, Movable: true})
		viewer := open("watched", proxy.Request{Kind: "whep"})
		a.addStatic(t, "b", "10.0.0.6")
		for _, contradiction := range []string{`"keep":true`, `"deadline":"1h"`} {
			a.requireAnswer(t, "PUT", "/api/v1/origins/a/drain", `{"only_movable":true,`+contradiction+`}`, "code:400")
		}
		a.requireAnswer(t, "PUT", "/api/v1/origins/a/drain", `{"only_movable":true}`, "map[code:0]")
		time.Sleep(3 * time.Second)
		encoder.Joined(lb.Origin{ID: "b"}, nil)
		time.Sleep(time.Minute)
		a.requireAnswer(t, "GET", camPath, "", "origin:b origin_name:b placed_at")
		a.requireAnswer(t, "GET", "/api/v1/origins/a", "", "only_movable:true")
		a.requireAnswer(t, "GET", planOfA, "", "display:live/whip moving:false", "display:live/watched moving:false")
		if _, origin := a.call("GET", "/api/v1/origins/a", "", "127.0.0.1"); strings.Contains(fmt.Sprint(origin), "drain_until") {
			t.Errorf("the origin shows a deadline: %v", origin)
		}

		viewer.End(nil)
		time.Sleep(5 * time.Second)
		a.requireAnswer(t, "GET", planOfA, "", "display:live/whip moving:false", "display:live/watched moving:true")
	})
}

func TestCutsSayWhichPeersCannotTell(t *testing.T) {
	a, open := startForDrains(t, func(c *admin.Config) {
		c.Group = grouptest.With(c.Node, map[string]grouptest.Peer{
			"away": grouptest.Silent, "older": grouptest.Saying(`{"sessions":0}`),
			"q": grouptest.Saying(`{"clients":{"total":3,"pending":2,"listed":[{"reason":"why"}]}}`),
		})
	})
	open("cam", proxy.Request{Kind: "whep"}).End(proxy.ErrMoved)
	a.requireAnswer(t, "GET", "/api/v1/origins/a/cuts", "", "pending:2 silent:[away older] total:4",
		"peer:p publish:false reason:it cannot follow", "peer:q publish:false reason:why")
	a.requireAnswer(t, "GET", "/api/v1/origins/a/cuts?within=soon", "", "code:400")
}
