package routing_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/proxy"
	"srsx/proxy/session/routing"
)

// startMajorityPeer returns a peer that has the log. A member that is missing has had the show's encoder.
func startMajorityPeer(t *testing.T, config routing.Config) *cutOffPeer {
	t.Helper()

	p := newPeerOn(t, newStore(t), config)
	go p.router.Run(t.Context()) //nolint:errcheck // it returns nil
	time.Sleep(time.Minute)

	p.shows.OpenFeed(t.Context(), stream, 1, time.Now().Add(-time.Minute))
	p.Release(p.lease)
	time.Sleep(time.Second)

	return p
}

func (p *cutOffPeer) removeOtherMember() {
	p.group.Connect(group.Backend{Known: func() []group.Member { return withFailedMember()[:1] }})
}

func (p *cutOffPeer) loseOtherMember() { p.group.Connect(group.Backend{Known: withFailedMember}) }

func TestNextShowWaitsForTheEndOfAnEncoderThatIsOutOfReach(t *testing.T) {
	for name, c := range map[string]struct {
		origin func(*cutOffPeer)
		want   error
	}{
		"the origin lists it":    {func(*cutOffPeer) {}, lb.ErrUndecided},
		"its API is silent":      {func(p *cutOffPeer) { p.hasSilentAPI.Store(true) }, lb.ErrUndecided},
		"the origin has lost it": {func(p *cutOffPeer) { p.publisher.Store(new("")) }, nil},
		"it has no API":          {func(p *cutOffPeer) { p.publisher.Store(nil) }, proxy.ErrUnknownShow},
		"it has no API, and the member was removed": {
			func(p *cutOffPeer) {
				p.publisher.Store(nil)
				p.removeOtherMember()
			},
			nil,
		},
		"it lists it again while the next waits": {
			func(p *cutOffPeer) {
				p.publisher.Store(new(""))
				time.AfterFunc(time.Second, func() { p.publisher.Store(new("first")) })
			},
			lb.ErrUndecided,
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := startMajorityPeer(t, routing.Config{})
			c.origin(p)

			_, err := p.open(t, true)
			requireErr(t, name, err, c.want)
		})
	}
}

// force-leave also removes a peer that is only cut off, and still has its encoder.
func TestNextShowWaitsWhileAnOriginWithoutAnAPIPlaysTheLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lastUntil := time.Now().Add(time.Hour)
		hasMedia := func(context.Context, lb.Origin, lb.Stream) bool { return time.Now().Before(lastUntil) }

		p := startMajorityPeer(t, routing.Config{HasMediaAt: hasMedia})
		p.publisher.Store(nil)
		p.removeOtherMember()

		_, err := p.open(t, true)
		requireErr(t, "during the last show", err, proxy.ErrUnknownShow)

		lastUntil = time.Now()
		_, err = p.open(t, true)
		requireErr(t, "after it", err, nil)
	})
}

func TestOnlyTheLastEncoderReturnsToAnOriginWithoutAnAPI(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPeerOn(t, newStore(t), routing.Config{CheckInterval: time.Second})
		p.publisher.Store(new(""))
		p.Release(p.lease)
		go p.router.Run(t.Context()) //nolint:errcheck // it returns nil
		p.removeOtherMember()
		time.Sleep(time.Minute)

		first, err := p.open(t, true)
		requireErr(t, "the first encoder", err, nil)
		first.Count(1, 0)
		time.Sleep(5 * time.Second)
		p.loseOtherMember()
		first.End(proxy.ErrShutdown) // leaves the feed open, as a peer that dies does

		p.publisher.Store(nil)
		time.Sleep(time.Minute)

		for range 2 { // a refused attempt does not make it the last encoder
			_, err = p.router.Open(t.Context(), proxy.Request{Stream: stream, Protocol: lb.RTMP, Kind: "rtmp", Query: "key=other", Publish: true})
			requireErr(t, "another encoder", err, lb.ErrUndecided)
		}

		_, err = p.open(t, true)
		requireErr(t, "the first encoder again", err, nil)
	})
}

// Such a stream has no origin yet when its encoder is first checked.
func TestRefusedEncoderHasNoBreakToReturnFrom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPeerOn(t, newStore(t), routing.Config{})
		p.shows.SetBreak(time.Hour)
		p.shows.OpenFeed(t.Context(), stream, 1, time.Now().Add(-time.Minute))
		p.publisher.Store(nil)
		p.Release(p.lease)
		go p.router.Run(t.Context()) //nolint:errcheck // it returns nil

		for range 2 {
			time.Sleep(time.Minute)
			p.shows.End(t.Context(), stream, time.Now())
			_ = p.Forget(t.Context(), stream)

			_, err := p.open(t, true)
			requireErr(t, "the encoder", err, lb.ErrUndecided)
		}
	})
}

func TestEndShowSucceedsOnlyWhenPeersThatAreCutOffHaveSeenTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := startMajorityPeer(t, routing.Config{})

		_, _, err := p.router.EndShow(t.Context(), stream)
		requireErr(t, "while the origin has the encoder", err, lb.ErrUndecided)

		p.publisher.Store(nil)
		_, _, err = p.router.EndShow(t.Context(), stream)
		requireErr(t, "while the origin has no API", err, lb.ErrUndecided)

		p.publisher.Store(new(""))
		began := time.Now()
		_, _, err = p.router.EndShow(t.Context(), stream)
		requireErr(t, "after its end", err, nil)

		if took := time.Since(began); took < 2*time.Second {
			t.Errorf("EndShow returns after %v, before the other peer has its fence", took)
		}
	})
}

func TestEncoderThatHasLostItsOriginGivesNoPassageThroughAFence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := startCutOffPeer(t, routing.Config{})
		p.publisher.Store(nil)

		encoder, err := p.open(t, true)
		requireErr(t, "the encoder", err, nil)
		encoder.Count(1, 0)
		guest, err := p.open(t, false)
		requireErr(t, "the guest", err, nil)

		p.hasLostLog.Store(true)
		time.Sleep(time.Minute)
		requireErr(t, "the guest while the encoder sends", context.Cause(guest.Context()), nil)

		go encoder.ConfirmShow(t.Context()) //nolint:errcheck // it fails after some seconds
		time.Sleep(2 * time.Second)
		requireErr(t, "the guest while the encoder looks for its origin", context.Cause(guest.Context()), lb.ErrUndecided)

		encoder.End(proxy.ErrOriginLost)
	})
}

// force-leave also removes a peer that is only cut off, and still has guests.
func TestNextShowWaitsForTheFenceOfARemovedMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := startMajorityPeer(t, routing.Config{})
		p.publisher.Store(new(""))
		p.removeOtherMember()
		time.Sleep(time.Second)

		for i, want := range []time.Duration{3 * time.Second, 0} {
			began := time.Now()
			encoder, err := p.open(t, true)
			requireErr(t, "an encoder", err, nil)

			if waited := time.Since(began); waited != want {
				t.Errorf("show %d after the removal waits %v; want %v", i+1, waited, want)
			}

			p.shows.OpenFeed(t.Context(), stream, 1, began.Add(-time.Second))
			encoder.End(nil)
			time.Sleep(time.Second)
		}
	})
}
