package gate_test

import (
	"io"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/streamkey"
)

// No time passes in these tests, so only the review can have ended a guest.
func TestReviewAfterAFreezeLeavesOnlyGuestsWithAGround(t *testing.T) {
	const short = 3 * time.Second

	for name, c := range map[string]struct {
		meanwhile func(*fleet)
		length    time.Duration
		want      error
	}{
		"the same show":           {func(*fleet) {}, short, nil},
		"the next show":           {func(f *fleet) { f.c.shows.Begin(f.t.Context(), room(), "bella") }, short, proxy.ErrNextShow},
		"a member is missing":     {func(f *fleet) { f.c.cut.Store(&partition{tables: f.store.Tables()}) }, short, proxy.ErrNextShow},
		"a long freeze":           {func(*fleet) {}, time.Minute, proxy.ErrNextShow},
		"one that is in a break":  {func(f *fleet) { f.b.shows.SetBreak(time.Hour) }, time.Minute, nil},
		"one of a former process": {func(f *fleet) { f.b.SetBalancer(handedOver{f.log}) }, short, proxy.ErrNextShow},
	} {
		withFleet(t, nil, func(f *fleet) {
			encoder := f.b.perform("key=anna") // its end may wait in a socket, so it proves nothing
			expired := f.b.watch(f.ticket(time.Second))
			valid := f.b.watch("key=k")
			time.Sleep(10*time.Second + 100*time.Millisecond)

			c.meanwhile(f)
			f.b.Gate.ReviewAfterFreeze(f.t.Context(), c.length)

			f.requireEnd(name+", the expired guest", expired, c.want)
			f.requireEnd(name+", the valid guest", valid, nil)
			if name != "the next show" {
				f.requireEnd(name+", the encoder", encoder, nil)
			}

			encoder.End(io.EOF)
		})
	}
}

func TestReviewAfterAFreezeWaitsUntilAGuestIsGone(t *testing.T) {
	withFleet(t, nil, func(f *fleet) {
		key, secret, _, err := f.issuer.Create(f.t.Context(), streamkey.Key{Stream: room()})
		f.require("the key", err, nil)

		frozen := f.newPeer("b", nil) // its jobs do not run
		guest, err := frozen.Open(f.t.Context(), proxy.Request{Stream: room(), Protocol: lb.RTMP, Kind: "rtmp", Query: "key=" + secret})
		f.require("the guest", err, nil)

		_, err = f.issuer.Revoke(f.t.Context(), key.ID)
		f.require("the revocation", err, nil)

		time.AfterFunc(time.Second, func() { guest.End(nil) }) // a busy peer closes slowly
		frozen.Gate.ReviewAfterFreeze(f.t.Context(), 3*time.Second)

		f.requireEnd("the guest", guest, proxy.ErrRevoked)
		if len(frozen.Sessions()) > 0 {
			t.Error("the guest's session is open")
		}
	})
}
