package routing_test

import (
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/proxy"
)

func (h theatre) admitGuest() error {
	_, err := h.router.Authorize(h.t.Context(), proxy.Request{Stream: stream, Kind: "flv", Query: "key=k", Client: request().Client})

	return err
}

// findOrphan does what the leader does if the origin lists a publisher that no peer has.
func (h theatre) findOrphan() {
	requireErr(h.t, "Adopt", h.router.Balancer().Adopt(h.t.Context(), "x", stream), nil)
}

func TestNewGuestGetsNoShowThatACrashHasInterrupted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := newStore(t)
		_, freeze := openTheatre(t, disk).perform("")
		time.Sleep(time.Minute)
		freeze()

		h := openTheatre(t, disk)
		requireErr(t, "a guest after the restart", h.admitGuest(), lb.ErrUndecided)

		h.shows.End(t.Context(), stream, time.Now().Add(-time.Minute)) // in a cluster: when it was last seen
		h.findOrphan()
		requireErr(t, "a guest of the orphan", h.admitGuest(), lb.ErrUndecided)

		if got := h.fateOf(""); got != "new show" {
			t.Errorf("the encoder returns: %s; want a new show", got)
		}
	})
}

func TestStreamThatIsFoundJustAfterAShowStaysClosedForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := openTheatre(t, newStore(t))
		encoder, _ := h.perform("")
		time.Sleep(time.Minute)

		encoder.End(nil)
		time.Sleep(time.Second)
		requireErr(t, "an early guest of the next show", h.admitGuest(), nil)

		h.findOrphan()
		requireErr(t, "a guest of the orphan", h.admitGuest(), lb.ErrUndecided)

		time.Sleep(time.Minute)
		requireErr(t, "a guest of a stream that goes on", h.admitGuest(), nil)
	})
}

func TestShowOfADeadMemberStaysClosedForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := newStore(t)
		survivor := openTheatre(t, log)
		_, freeze := openTheatre(t, log).perform("")
		time.Sleep(time.Minute)

		freeze()
		time.Sleep(9 * time.Second)
		survivor.shows.End(t.Context(), stream, time.Now()) // the leader has missed the encoder
		requireErr(t, "a guest just afterwards", survivor.admitGuest(), lb.ErrUndecided)

		time.Sleep(time.Minute)
		requireErr(t, "a later guest", survivor.admitGuest(), nil)
	})
}

// No member is missing, so none can have its encoder.
func TestStreamThatIsFoundAfterACrashCannotBeEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := newStore(t)
		_, freeze := openTheatre(t, disk).perform("")
		time.Sleep(time.Minute)
		freeze()

		h := openTheatre(t, disk)
		h.findOrphan()

		_, _, err := h.router.EndShow(t.Context(), stream)
		requireErr(t, "EndShow", err, lb.ErrNotFound)
	})
}
