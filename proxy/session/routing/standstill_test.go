package routing_test

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"srsx/proxy"
	"srsx/proxy/session/routing"
)

func TestStandstillCountsAsACrash(t *testing.T) {
	for name, c := range map[string]struct {
		length, longestBreak time.Duration
		want                 string
	}{
		"a short one":          {5 * time.Second, 0, "same show"},
		"a long one":           {30 * time.Second, 0, "new show"},
		"longer than a break":  {30 * time.Second, 20 * time.Second, "new show"},
		"shorter than a break": {30 * time.Second, time.Minute, "same show"},
	} {
		for _, wait := range []time.Duration{0, time.Second} {
			synctest.Test(t, func(t *testing.T) {
				h := openTheatre(t, newStore(t))
				h.shows.SetBreak(c.longestBreak)
				encoder, _ := h.perform("key=anna")
				time.Sleep(time.Minute + time.Millisecond)

				h.router.PretendStandstill(c.length)
				encoder.End(proxy.ErrPublisherLost)
				time.Sleep(wait)

				if got := h.fateOf("key=anna"); got != c.want {
					t.Errorf("%s, and %v later: %s", name, wait, got)
				}
			})
		}
	}
}

func TestStandstillEndsOnlyTheEncodersFromBefore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := openTheatre(t, newStore(t))
		before, _ := h.perform("key=anna")
		time.Sleep(time.Minute + time.Millisecond)

		h.router.PretendStandstill(30 * time.Second)
		time.Sleep(2 * time.Second)
		if before.Context().Err() == nil {
			t.Fatal("the encoder from before is still connected")
		}

		before.End(io.EOF)

		after, _ := h.perform("key=anna")
		time.Sleep(time.Minute)
		requireErr(t, "the next encoder", after.Context().Err(), nil)
	})
}

// With a grace, another peer would let the next encoder continue the show.
func TestEncoderHasNoGraceAfterAStandstill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := openTheatre(t, newStore(t))
		encoder, _ := h.perform("key=anna")
		time.Sleep(time.Minute + time.Millisecond)

		h.router.PretendStandstill(30 * time.Second)
		encoder.End(proxy.ErrPublisherLost)

		if graces := h.router.Graces(); len(graces) > 0 {
			t.Errorf("the graces are %v", graces)
		}
	})
}

// It has connected during the standstill, so the peer sees it before the end of the last encoder.
func TestEncoderThatWaitsThroughAStandstillBeginsAShow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := openTheatre(t, newStore(t))
		h.perform("key=anna")
		time.Sleep(time.Minute + time.Millisecond)

		h.router.PretendStandstill(30 * time.Second)

		if got := h.fateOf("key=anna"); got != "new show" {
			t.Error(got)
		}
	})
}

// Another peer has woken, and has published the stream again.
func TestShowThatThePeersHaveGivenUpDoesNotGoOn(t *testing.T) {
	for away, continues := range map[time.Duration]bool{30 * time.Second: true, 90 * time.Second: false} {
		synctest.Test(t, func(t *testing.T) {
			p := newPeerWithoutShows(t, newStore(t), routing.Config{})
			p.shows.SetBreak(time.Minute)
			p.publisher.Store(new(""))
			p.removeOtherMember()
			p.newPerformer(t)
			first := p.shows.Latest(stream).ID

			go p.router.Run(t.Context()) //nolint:errcheck // it returns nil
			time.Sleep(time.Minute)
			p.shows.End(t.Context(), stream, time.Now())
			time.Sleep(away)

			_, err := p.open(t, true)
			if got := p.shows.Latest(stream).ID; err != nil || (got == first) != continues {
				t.Errorf("after %v: %v, and the show %s follows %s", away, err, got, first)
			}
		})
	}
}
