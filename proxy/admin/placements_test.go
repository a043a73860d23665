package admin_test

import (
	"fmt"
	"iter"
	"strings"
	"testing"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/admin"
	"srsx/proxy/session/routing"
	"srsx/proxy/session/sessions"
	"srsx/test/kit/grouptest"
)

func TestPlacementsAreListedInPages(t *testing.T) {
	a := start(t, nil)
	a.call("POST", "/api/v1/srs/register", heartbeat("v", "1", "10.0.0.5", "1935"), "10.0.0.5")
	for i := range 5 {
		stream := lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: fmt.Sprint("s", i)}
		if _, err := a.balancer.Acquire(t.Context(), lb.Want{Stream: stream}); err != nil {
			t.Fatal(err)
		}
	}
	for query, want := range map[string]string{
		"": "5 s0 s1 s2 s3 s4", "?start=1&count=2": "5 s1 s2", "?start=4&count=9": "5 s4", "?start=9": "5", "?count=0": "5",
		"?prefix=live/s3": "1 s3", "?prefix=__defaultVhost__/live/s4": "1 s4", "?origin=other": "0", "?origin=v&start=3": "5 s3 s4",
	} {
		_, body := a.call("GET", "/api/v1/placements"+query, "", "127.0.0.1")
		data, _ := body["data"].(map[string]any)
		shown := []string{fmt.Sprint(data["total"])}
		list, _ := data["placements"].([]any)
		for _, p := range list {
			if view, ok := p.(map[string]any); ok {
				shown = append(shown, fmt.Sprint(view["name"]))
			}
		}
		if got := strings.Join(shown, " "); got != want {
			t.Errorf("placements%s = %s; want %s", query, got, want)
		}
	}
}

// countingBalancer counts the placements that it hands out.
type countingBalancer struct {
	lb.Balancer
	read int
}

func (b *countingBalancer) List(q lb.ListQuery) ([]lb.Placement, int) {
	page, total := b.Balancer.List(q)
	b.read += len(page)
	return page, total
}

func (b *countingBalancer) Placements() iter.Seq[lb.PlacementStatus] {
	for range b.Balancer.Placements() {
		b.read++
	}
	return b.Balancer.Placements()
}

// countingSessions counts the sessions that it hands out.
type countingSessions struct {
	*routing.Router
	read int
}

func (s *countingSessions) Sessions() []sessions.Info {
	s.read += len(s.All())
	return s.Router.Sessions()
}

func (s *countingSessions) OfStream(stream lb.Stream) []*sessions.Entry {
	s.read += len(s.Router.OfStream(stream))
	return s.Router.OfStream(stream)
}

func TestPageCostsOnlyWhatItReturns(t *testing.T) {
	var balancer countingBalancer
	var table countingSessions
	a := start(t, func(c *admin.Config) {
		balancer.Balancer, table.Router = c.Balancer, routing.New(c.Balancer, routing.Config{})
		c.Balancer = &balancer
		c.Sessions = &table
		c.Group = grouptest.With(c.Node, map[string]grouptest.Peer{"other": peerWith("other", table.Router)})
	})
	a.register(heartbeat("v", "1", "10.0.0.5", "1935"), "10.0.0.5")
	const streams = 1100
	for i := range streams {
		s, err := table.Open(t.Context(), proxy.Request{Stream: lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: fmt.Sprintf("%04dé", i)}})
		if err != nil {
			t.Fatal(err)
		}
		defer s.End(nil)
	}
	for query, want := range map[string]int{"start=700&count=10": 10, "prefix=live/012": 10, "prefix=live/0012é": 1, "count=600": 600, "count=0": 0, "prefix=x": 0, "": streams} {
		balancer.read = 0
		table.read = 0
		_, body := a.call("GET", "/api/v1/placements?"+query, "", "127.0.0.1")
		if got := strings.Count(fmt.Sprint(body), "sessions:2 "); got != want || balancer.read != want || table.read != want {
			t.Errorf("?%s returned %d, and read %d placements and %d sessions; want %d each", query, got, balancer.read, table.read, want)
		}
	}
}
