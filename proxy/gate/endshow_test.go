package gate_test

import (
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy"
)

func TestEndedShowDoesNotGoOn(t *testing.T) {
	withFleet(t, nil, func(f *fleet) {
		f.a.shows.SetBreak(time.Hour)
		encoder := f.a.perform("key=anna")

		hadEncoder, _, err := f.b.Gate.EndShow(f.t.Context(), room())
		f.require("EndShow", err, nil)
		f.requireEnd("the encoder", encoder, proxy.ErrShowEnded)

		f.b.watch("key=k") // a valid guest may wait for the next one
		if !hadEncoder || f.a.continues(proxy.Request{Query: "key=anna"}) {
			t.Errorf("it had an encoder: %t, or the show goes on", hadEncoder)
		}
	})
}

func TestEndedShowLeavesNoGrace(t *testing.T) {
	withFleet(t, nil, func(f *fleet) {
		f.a.perform("key=anna").End(proxy.ErrPublisherLost)
		f.c.cutOff()
		time.Sleep(time.Second)

		_, _, err := f.b.Gate.EndShow(f.t.Context(), room())
		f.require("EndShow", err, nil)

		if graces := f.a.Graces(); len(graces) > 0 {
			t.Errorf("the stream waits for its encoder: %+v", graces)
		}
	})
}

func TestEndShowFailsWhileTheEncoderIsOutOfReach(t *testing.T) {
	withFleet(t, nil, func(f *fleet) {
		encoder := f.a.perform("key=anna")
		time.Sleep(time.Second)
		f.a.cutOff()
		time.Sleep(time.Minute)

		_, _, err := f.b.Gate.EndShow(f.t.Context(), room())
		f.require("EndShow", err, proxy.ErrUnknownShow)

		f.a.cut.Store(nil)
		time.Sleep(time.Second)
		f.requireEnd("the encoder, when its peer is back", encoder, proxy.ErrShowEnded)
	})
}

func TestEndOfAShowReachesTheLogLater(t *testing.T) {
	withFleet(t, nil, func(f *fleet) {
		encoder := f.a.perform("key=anna")
		time.Sleep(time.Second)
		f.b.cutOff()

		_, _, err := f.b.Gate.EndShow(f.t.Context(), room())
		f.require("EndShow", err, lb.ErrUndecided)

		f.b.cut.Store(nil)
		time.Sleep(3 * time.Second)
		f.requireEnd("the encoder", encoder, proxy.ErrShowEnded)
	})
}

// The placement lags, or a lost encoder has its grace at another peer.
func TestShowThatWasLockedOnAirCanBeEnded(t *testing.T) {
	withFleet(t, nil, func(f *fleet) {
		_, err := f.log.Acquire(f.t.Context(), lb.Want{Stream: room(), Protocol: lb.RTMP, Publish: true})
		f.require("the placement", err, nil)

		hadEncoder, _, err := f.b.Gate.EndShow(f.t.Context(), room())
		f.require("EndShow", err, nil)

		if !hadEncoder || f.a.continues(proxy.Request{Query: "key=anna"}) {
			t.Errorf("it had an encoder: %t, or the show goes on", hadEncoder)
		}
	})
}

func TestStreamThatBypassesThePeersHasNoShows(t *testing.T) {
	withFleet(t, nil, func(f *fleet) {
		f.require("Adopt", f.log.Adopt(f.t.Context(), "x", room()), nil)
		guest := f.b.watch(f.ticket(time.Second))

		f.c.cutOff()
		time.Sleep(time.Minute)
		f.requireEnd("an expired guest, while a member is missing", guest, nil)

		_, _, err := f.b.Gate.EndShow(f.t.Context(), room())
		f.require("EndShow", err, lb.ErrNotFound)
	})
}
