package routing_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/show"
	"srsx/proxy/session/routing"
)

// connectGuest returns how long a new viewer was held before it could reach the origin.
func (h theatre) connectGuest() (time.Duration, error) {
	req := request()
	req.Publish = false
	req.Query = "key=k"

	began := time.Now()
	_, err := h.router.Open(h.t.Context(), req)

	return time.Since(began), err
}

// withGuestAfter runs a show for a minute. It then lets a test end that show, and checks what a new guest gets.
func withGuestAfter(t *testing.T, want error, minWait, maxWait time.Duration, end func(h theatre, encoder proxy.Session)) {
	t.Helper()

	synctest.Test(t, func(t *testing.T) {
		h := openTheatre(t, newStore(t))
		encoder, _ := h.perform("")
		time.Sleep(time.Minute)

		end(h, encoder)

		waited, err := h.connectGuest()
		requireErr(t, "the guest", err, want)
		if waited < minWait || waited > maxWait {
			t.Errorf("the guest waits for %v; want %v to %v", waited, minWait, maxWait)
		}
	})
}

// The origin may have missed the end of the last encoder, and would give its pictures to each new viewer.
func TestNewGuestWaitsWhileTheOriginMayHaveThePastShow(t *testing.T) {
	const placeTimeout = 5 * time.Second

	endShow := func(h theatre, encoder proxy.Session) {
		time.AfterFunc(time.Millisecond, func() { encoder.End(nil) })
		_, _, err := h.router.EndShow(h.t.Context(), stream)
		requireErr(h.t, "EndShow", err, nil)
	}

	bySRT := func(h theatre, encoder proxy.Session) {
		encoder.End(nil)
		time.Sleep(time.Minute)

		req := request()
		req.Protocol = lb.SRT
		next, err := h.router.Open(h.t.Context(), req)
		requireErr(h.t, "the SRT encoder", err, nil)
		next.End(nil)
	}

	for name, c := range map[string]struct {
		end              func(theatre, proxy.Session)
		want             error
		minWait, maxWait time.Duration
	}{
		"the show goes on":         {func(theatre, proxy.Session) {}, nil, 0, 0},
		"its encoder stops by TCP": {func(_ theatre, encoder proxy.Session) { encoder.End(nil) }, nil, 0, 0},
		"its encoder stops by UDP": {bySRT, nil, 3 * time.Second, placeTimeout},
		"the leader then finds it at the origin": {
			func(h theatre, encoder proxy.Session) {
				bySRT(h, encoder)
				time.AfterFunc(3*time.Second, h.findOrphan)
			},
			lb.ErrUndecided, placeTimeout, placeTimeout,
		},
		"the operator ends it": {endShow, lb.ErrUndecided, placeTimeout, placeTimeout},
		"the operator has ended it a minute ago": {
			func(h theatre, encoder proxy.Session) {
				endShow(h, encoder)
				time.Sleep(time.Minute)
			},
			nil, 0, 0,
		},
		"the operator ends it a minute after its encoder": {
			func(h theatre, encoder proxy.Session) {
				encoder.End(nil)
				time.Sleep(time.Minute)
				endShow(h, encoder)
			},
			nil, 0, 0,
		},
		"the origin refuses the next encoder": {
			func(h theatre, encoder proxy.Session) {
				encoder.End(nil)
				next, err := h.publish("")
				requireErr(h.t, "the next encoder", err, nil)
				next.End(proxy.ErrRefused)
			},
			lb.ErrUndecided, placeTimeout, placeTimeout,
		},
		"the origin takes the next encoder": {
			func(h theatre, encoder proxy.Session) {
				endShow(h, encoder)
				h.perform("")
			},
			nil, 500 * time.Millisecond, 2 * time.Second,
		},
		"the next encoder comes a minute later": {
			func(h theatre, encoder proxy.Session) {
				encoder.End(nil)
				time.Sleep(time.Minute)
				h.perform("")
			},
			nil, 0, 0,
		},
	} {
		t.Run(name, func(t *testing.T) { withGuestAfter(t, c.want, c.minWait, c.maxWait, c.end) })
	}
}

// handedOver is the balancer of an old process.
type handedOver struct{ lb.Balancer }

func (handedOver) ConfirmShow(context.Context, lb.Stream, show.ID) error { return nil }

// The other peers would not hear of its show, and would keep the guests of the last.
func TestOldProcessTakesNoNewEncoderOfAGuardedShow(t *testing.T) {
	for _, delay := range []time.Duration{0, time.Second} {
		synctest.Test(t, func(t *testing.T) {
			p := startMajorityPeer(t, routing.Config{}) // the encoder waits for 3 s there
			p.publisher.Store(new(""))

			time.AfterFunc(delay, func() { p.router.SetBalancer(handedOver{p}) })
			synctest.Wait()
			before := p.shows.Latest(stream).ID

			_, err := p.open(t, true)
			requireErr(t, "the encoder", err, proxy.ErrShutdown)

			if delay == 0 && p.shows.Latest(stream).ID != before {
				t.Error("the old process has begun a show")
			}
		})
	}
}

// The old process would let it pass by the clock, although the next show may have begun.
func TestOldProcessRefusesAGuestThatHasWaited(t *testing.T) {
	withGuestAfter(t, proxy.ErrShutdown, 0, 5*time.Second, func(h theatre, encoder proxy.Session) {
		encoder.End(nil)
		h.perform("")

		time.AfterFunc(100*time.Millisecond, func() { h.router.SetBalancer(handedOver{h.router.Balancer()}) })
	})
}

func TestShowOpensAfterAHotRestartInItsFirstSecond(t *testing.T) {
	withGuestAfter(t, nil, 0, 2*time.Second, func(h theatre, encoder proxy.Session) {
		encoder.End(nil)

		next, err := h.publish("")
		requireErr(h.t, "the next encoder", err, nil)
		running := h.router.Running()[0]
		next.End(proxy.ErrShutdown)

		mirror, err := h.router.Mirror(running, func(lb.Event) {})
		requireErr(h.t, "Mirror", err, nil)
		h.t.Cleanup(mirror.Close)
		mirror.Count(1000, 0)
	})
}
