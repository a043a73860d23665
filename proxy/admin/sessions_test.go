package admin_test

import (
	"context"
	"fmt"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/local"
	"srsx/proxy"
	"srsx/proxy/admin"
	"srsx/proxy/session/routing"
	"srsx/proxy/session/sessions"
	"srsx/test/kit/grouptest"
)

func TestTrafficHistoryIsBoundedAndSummed(t *testing.T) {
	var router *routing.Router
	a := start(t, func(c *admin.Config) {
		router = routing.New(c.Balancer, routing.Config{})
		c.Sessions = router
		c.Group = grouptest.With(c.Node, map[string]grouptest.Peer{
			"young": grouptest.Saying(`{"rates":[{"in":7,"out":7}]}`), "no rates": grouptest.Saying(`{}`),
		})
	})
	var session sessions.Entry
	if err := router.Add(&session); err != nil {
		t.Fatal(err)
	}
	for second := range int64(2000) {
		session.Count(10, 20)
		router.Sample(time.Unix(second, 0))
	}
	_, body := a.call("GET", "/api/v1/traffic/history", "", "127.0.0.1")
	if want := "rates:[" + strings.Repeat("map[in:10 out:20] ", 179) + "map[in:17 out:27]]"; !strings.Contains(fmt.Sprint(body), want) {
		t.Errorf("history = %v; want 15 minutes, with the other peer in the newest", body)
	}
}

// BenchmarkLists reads from a peer with a million placements on 20 origins, and 25,040 sessions.
func BenchmarkLists(b *testing.B) {
	state := fsm.NewState()
	stream := func(i int) lb.Stream {
		return lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: fmt.Sprint("é", i)}
	}
	for i := range 1_000_000 {
		id := lb.OriginID(fmt.Sprint("o", i%20))
		if i < 20 {
			state.Apply(1, time.Now(), fsm.PutOrigin{Origin: lb.Origin{ID: id, Weight: 1, Endpoints: lb.Endpoints{RTMP: []string{"127.0.0.1:1935"}}}})
		}
		state.Apply(1, time.Now(), fsm.Place{Stream: stream(i), Origin: id, Holder: lb.Holder{Peer: "other"}})
	}
	balancer := local.New(local.Config{Peer: "p", Previous: state, Probe: func(context.Context, lb.Origin) error { return nil }})
	b.Cleanup(func() { _ = balancer.Close() })
	registry := prometheus.NewRegistry()
	registry.MustRegister(admin.NewCollector(balancer))
	router := routing.New(balancer, routing.Config{Metrics: registry})
	for i := range 25_040 {
		_ = router.Add(&sessions.Entry{ID: router.NewID(), Request: proxy.Request{Stream: stream(i)}})
	}
	a := api{handler: admin.NewServer(admin.Config{Balancer: balancer, Sessions: router, Gatherer: registry, Leader: func() string { return "p" }})}
	for _, route := range []string{
		"placements?count=10&start=900000", "placements?count=10&origin=o3", "placements?count=10&origin=o3&prefix=live/é7",
		"placements/__defaultVhost__/live/é7/explain", "placements/__defaultVhost__/live/é7/history", "origins", "origins/o3/plan?count=10",
		"sessions?count=10", "sessions?stream=live/é7", "traffic?count=10", "status/leader", "../../metrics",
	} {
		b.Run(route, func(b *testing.B) {
			for b.Loop() {
				if status, body := a.call("GET", path.Join("/api/v1", route), "", "127.0.0.1"); status != 200 {
					b.Fatal(status, body)
				}
			}
		})
	}
	if _, total := balancer.List(lb.ListQuery{}); total != 1_000_000 {
		b.Errorf("%d placements are left; want all", total)
	}
}
