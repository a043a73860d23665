package routing_test

import (
	"log/slog"
	"testing"
	"time"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/group/grouptest"
	"srsx/lb/local"
	"srsx/proxy"
	"srsx/proxy/session/routing"
	"srsx/proxy/session/show"
)

type guardsAll struct{}

func (guardsAll) IsGuarded(lb.Stream) bool { return true }

// startShows returns a function that connects an encoder, and tells the show then.
func startShows(t *testing.T, peers *group.Group) (publish func() (proxy.Session, show.ID)) {
	t.Helper()

	balancer := local.New(local.Config{Peer: "a"})
	t.Cleanup(func() { _ = balancer.Close() })

	origin := lb.Origin{ID: "o", Static: true, Weight: lb.DefaultWeight, Endpoints: lb.Endpoints{RTMP: []string{"127.0.0.1:1"}}}
	err := balancer.Register(t.Context(), lb.Registration{Origin: origin})
	if err != nil {
		t.Fatal(err)
	}

	shows := show.NewRegister(balancer.Store(), peers, guardsAll{}, slog.New(slog.DiscardHandler))
	router := routing.New(balancer, routing.Config{Shows: shows, PublisherGrace: time.Hour})
	room := lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "room"}

	return func() (proxy.Session, show.ID) {
		encoder, err := router.Open(t.Context(), proxy.Request{Stream: room, Protocol: lb.RTMP, Kind: "rtmp", Publish: true})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { encoder.End(nil) })

		return encoder, shows.Latest(room).ID
	}
}

func TestShowLastsUntilItsEncoderLeavesOnPurpose(t *testing.T) {
	t.Parallel()
	publish := startShows(t, group.New("a", "a"))

	encoder, first := publish()
	encoder.End(nil)

	encoder, second := publish()
	if first == "" || !first.Precedes(second) {
		t.Fatalf("the show %q follows %q", second, first)
	}

	encoder.Count(1, 0)
	encoder.End(proxy.ErrPublisherLost)

	if _, third := publish(); third != second {
		t.Errorf("an encoder that returns within its grace continues %q as %q", second, third)
	}
}

// The links of an older release name no show, so newer peers would refuse them.
func TestShowHasNoIdentityWhileAPeerRunsAnOlderRelease(t *testing.T) {
	t.Parallel()
	publish := startShows(t, grouptest.With("a", map[string]grouptest.Peer{"b": group.New("b", "b").Answer}))

	if _, id := publish(); id != "" {
		t.Errorf("the show is %q", id)
	}
}
