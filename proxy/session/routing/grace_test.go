package routing_test

import (
	"context"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/session/routing"
	"srsx/proxy/session/sessions"
)

func TestPlayerWaitsWhileAPeerDoesNotSayWhetherItHasThePublisher(t *testing.T) {
	for silent, want := range map[bool]time.Duration{false: 0, true: grace + placeTimeout} {
		config := routing.Config{PlaceTimeout: placeTimeout, PublishedElsewhere: func(context.Context, lb.Stream) sessions.Publishers {
			return sessions.Publishers{Incomplete: silent}
		}}
		withPeers(t, config, func(t *testing.T, r, _ *routing.Router) {
			t.Helper()
			session, err := r.Open(t.Context(), proxy.Request{Stream: stream, Protocol: lb.RTMP, Movable: true})
			if err != nil {
				t.Fatal(err)
			}
			defer session.End(nil)
			player := client{Session: session}
			waited := player.wait()
			if waited.Round(time.Second) != want {
				t.Errorf("a peer is silent: %t; the player waited %s; want %s", silent, waited, want)
			}
		})
	}
}
