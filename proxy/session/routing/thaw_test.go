package routing_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/lb/local"
	"srsx/proxy"
	"srsx/proxy/gate/access"
	"srsx/proxy/gate/streamkey"
	"srsx/proxy/session/routing"
	"srsx/test/kit/freezetest"
)

func TestReviewAfterAFreezeWaitsForTheGuestsOfAPastShow(t *testing.T) {
	for name, c := range map[string]struct {
		meanwhile func(*cutOffPeer)
		want      error
	}{
		"the same show": {func(*cutOffPeer) {}, nil},
		"the next show": {
			func(p *cutOffPeer) { p.miss(func(ctx context.Context) { p.shows.Begin(ctx, stream, "another") }) }, proxy.ErrNextShow,
		},
		"no log": {func(p *cutOffPeer) { p.hasLostLog.Store(true) }, lb.ErrUndecided},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := startCutOffPeer(t, routing.Config{})
			guest, err := p.open(t, false)
			requireErr(t, "the guest", err, nil)

			context.AfterFunc(guest.Context(), func() {
				time.Sleep(time.Second) // a busy peer closes slowly
				guest.End(nil)
			})
			defer time.Sleep(time.Minute)
			defer guest.End(nil)

			p.guard.Configure(access.Config{Play: []access.Rule{{Keys: []string{"next"}}}})
			c.meanwhile(p)
			p.router.ReviewAfterFreeze(t.Context())

			requireErr(t, name, context.Cause(guest.Context()), c.want)
			if isOpen := len(p.router.Sessions()) > 0; isOpen != (c.want == nil) {
				t.Errorf("%s: the guest's session is open: %t", name, isOpen)
			}
		})
	}
}

// The end of its connection may wait in a socket, beside the next show.
func TestOwnEncoderProvesNoShowAfterAFreeze(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := startCutOffPeer(t, routing.Config{})
		encoder, err := p.open(t, true)
		requireErr(t, "the encoder", err, nil)
		encoder.Count(1, 0)

		guest, err := p.open(t, false)
		requireErr(t, "the guest", err, nil)

		p.hasLostLog.Store(true)
		p.publisher.Store(nil)
		p.router.ReviewAfterFreeze(t.Context())
		requireErr(t, "the guest", context.Cause(guest.Context()), proxy.ErrUnknownShow)

		_, err = p.open(t, false) // while the encoder's session is still closing
		requireErr(t, "its reconnect", err, proxy.ErrUnknownShow)
	})
}

// After a freeze, a member may first have to find the leader again.
func TestGuestStaysIfTheLogReturnsDuringTheReview(t *testing.T) {
	p := newCutOffPeer(t, routing.Config{})
	p.lastChecks = 0 // this test has the real clock

	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	running.Go(func() { _ = p.router.Run(ctx) })

	guest, err := p.open(t, false)
	requireErr(t, "the guest", err, nil)
	defer guest.End(nil)

	freezetest.Review(t, func() {
		time.Sleep(time.Second) // for a look that has begun
		p.publisher.Store(nil)
		p.hasLostLog.Store(true)

		time.Sleep(3 * time.Second) // longer than a peer may be out of contact
		p.hasLostLog.Store(false)
	})

	requireErr(t, "the guest", context.Cause(guest.Context()), nil)
}

func TestReviewAfterAFreezeEndsTheGuestsOfARevokedKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newCutOffPeer(t, routing.Config{})
		store := local.New(local.Config{Peer: "p"})
		t.Cleanup(func() { _ = store.Close() })

		issuer := streamkey.NewIssuer(store.Store())
		key, secret, _, err := issuer.Create(t.Context(), streamkey.Key{Stream: stream})
		requireErr(t, "the key", err, nil)

		// The router's jobs do not run. They would end the guest later.
		router := routing.New(p, routing.Config{Group: p.group, Shows: p.shows, Access: access.New(access.Config{}, access.Peers{StreamKeys: issuer.Keys})})
		guest, err := router.Open(t.Context(), proxy.Request{Stream: stream, Protocol: lb.RTMP, Kind: "rtmp", Query: "key=" + secret})
		requireErr(t, "the guest", err, nil)
		defer guest.End(nil)

		_, err = issuer.Revoke(t.Context(), key.ID)
		requireErr(t, "the revocation", err, nil)
		router.ReviewAfterFreeze(t.Context())

		requireErr(t, "the guest", context.Cause(guest.Context()), proxy.ErrRevoked)
	})
}
