package routing_test

import (
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/lb/local"
	"srsx/proxy"
	"srsx/proxy/session/routing"
	"srsx/test/kit/routertest"
)

// SRS closes its HTTP players when a channel changes peers.
func TestViewersOfAChannelAreHeldWithoutAPublisherGrace(t *testing.T) {
	for _, isChannel := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			balancer := local.New(local.Config{Peer: "p", TTL: time.Hour})
			defer func() { _ = balancer.Close() }()
			err := balancer.Register(t.Context(), lb.Registration{Origin: routertest.StaticOrigin("a", "a:1935", "")})
			if err != nil {
				t.Fatal(err)
			}
			r := routing.New(balancer, routing.Config{IsChannel: func(lb.Stream) bool { return isChannel }})
			publisher, err := r.Open(t.Context(), proxy.Request{Stream: stream, Protocol: lb.RTMP, Kind: "channel", Publish: true})
			if err != nil {
				t.Fatal(err)
			}
			session, err := r.Open(t.Context(), proxy.Request{Stream: stream, Protocol: lb.RTMP, Movable: true})
			if err != nil {
				t.Fatal(err)
			}
			defer session.End(io.EOF)
			publisher.Count(1, 0)
			session.Count(0, 1)
			publisher.End(proxy.ErrPublisherLost)
			player := client{Session: session}
			if waited := player.wait(); (waited >= 10*time.Second) != isChannel {
				t.Errorf("a channel: %t; the player waited %s", isChannel, waited)
			}
			time.Sleep(time.Minute)
		})
	}
}

// slowChannel is on demand, and takes 20 s to start.
type slowChannel struct{}

func (slowChannel) HasChannels() bool                      { return true }
func (slowChannel) CheckPublisher(proxy.Request) error     { return nil }
func (slowChannel) IsOnDemand(lb.Stream) bool              { return true }
func (slowChannel) Start(ctx context.Context, _ lb.Stream) { jobs.Sleep(ctx, 20*time.Second) }

// A channel plays itself to learn whether its origin has it, and its viewers wait for just that.
func TestOnlyViewersWaitForAChannelOnDemand(t *testing.T) {
	for kind, want := range map[proxy.Kind]time.Duration{"rtmp": 20 * time.Second, proxy.KindChannel: 0} {
		synctest.Test(t, func(t *testing.T) {
			balancer := local.New(local.Config{Peer: "p", TTL: time.Hour})
			defer func() { _ = balancer.Close() }()
			_ = balancer.Register(t.Context(), lb.Registration{Origin: routertest.StaticOrigin("a", "a:1935", "")}) // else Open fails

			began := time.Now()
			r := routing.New(balancer, routing.Config{Channels: slowChannel{}})
			session, err := r.Open(t.Context(), proxy.Request{Stream: stream, Protocol: lb.RTMP, Kind: kind})
			if err != nil {
				t.Fatal(err)
			}
			defer session.End(io.EOF)

			if waited := time.Since(began); waited != want {
				t.Errorf("%s waits %s; want %s", kind, waited, want)
			}
		})
	}
}
