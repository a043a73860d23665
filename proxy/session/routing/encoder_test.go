package routing_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"srsx/proxy"
)

// The other side of a partition may have begun the next show at another origin.
func TestConnectedEncoderEndsWithItsShow(t *testing.T) {
	for name, c := range map[string]struct {
		onAir time.Duration
		next  func(theatre)
		want  error
	}{
		"after its acceptance": {time.Minute, func(theatre) {}, proxy.ErrNextShow},
		"the other is refused": {time.Second, func(theatre) {}, nil},
		"the other is accepted": {
			time.Second, func(h theatre) { h.shows.Claim(h.t.Context(), stream, "another") }, proxy.ErrNextShow,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := openTheatre(t, newStore(t))
				encoder, _ := h.perform("token=anna")
				time.Sleep(c.onAir)

				h.shows.Begin(t.Context(), stream, "another")
				c.next(h)
				time.Sleep(time.Minute)

				requireErr(t, name, context.Cause(encoder.Context()), c.want)
				requireErr(t, name+", a further connection", encoder.ConfirmShow(t.Context()), c.want)
			})
		})
	}
}

func TestEncoderThatHasLostItsOriginCompetesNoLonger(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := openTheatre(t, newStore(t))
		encoder, _ := h.perform("token=anna")
		time.Sleep(time.Second)

		h.shows.Begin(t.Context(), stream, "another")
		_ = encoder.Recover(t.Context(), encoder.Origin(), proxy.ErrOriginLost) // it may be ended already

		err := encoder.ConfirmShow(t.Context())
		if !errors.Is(err, proxy.ErrNextShow) {
			t.Errorf("a further connection gets %v", err)
		}
	})
}
