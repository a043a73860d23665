package gate_test

import (
	"context"
	"io"
	"net/netip"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/access"
	"srsx/proxy/gate/permits"
	"srsx/proxy/session/routing"
	"srsx/proxy/session/sessions"
)

// continues connects an encoder, and reports whether the show has stayed the same.
func (p *peer) continues(req proxy.Request) bool {
	p.fleet.t.Helper()

	before := p.latest()
	req.Publish = true

	_, err := p.open(req)
	p.fleet.require("the encoder", err, nil)

	return p.latest() == before
}

func TestEncodersWithoutCredentialsAreToldApartByTheirAddress(t *testing.T) {
	for _, c := range []struct {
		query, from string
		longest     time.Duration
		end         error
		continues   bool
	}{
		{"", "10.0.0.1:2", 0, proxy.ErrPublisherLost, true},
		{"", "10.0.0.2:1", 0, proxy.ErrPublisherLost, false},
		{"vhost=example.com", "10.0.0.2:1", 0, proxy.ErrPublisherLost, false},
		{"token=anna", "10.0.0.2:1", 0, proxy.ErrPublisherLost, true},
		{"", "10.0.0.1:2", time.Minute, io.EOF, true},
		{"", "10.0.0.2:1", time.Minute, io.EOF, false},
	} {
		withFleet(t, nil, func(f *fleet) {
			f.a.guard.Configure(access.Config{Play: rules().Play})
			f.a.shows.SetBreak(c.longest)

			first := f.a.perform(c.query)
			time.Sleep(time.Minute)
			f.a.shows.Claim(f.t.Context(), room(), "")
			first.End(c.end)
			time.Sleep(2 * time.Second)

			came := time.Now()
			got := f.a.continues(proxy.Request{Query: c.query, Client: netip.MustParseAddrPort(c.from)})
			if got != c.continues || time.Since(came) > time.Second {
				t.Errorf("%+v: the show goes on: %t, after %v", c, got, time.Since(came))
			}
		})
	}
}

func TestBreakHoldsForAnEncoderThatIsBackInTime(t *testing.T) {
	for away, continues := range map[time.Duration]bool{0: true, 30 * time.Second: true, 90 * time.Second: false} {
		withFleet(t, nil, func(f *fleet) {
			f.a.shows.SetBreak(time.Minute)
			encoder := f.a.perform("key=anna")
			time.Sleep(time.Minute)

			encoder.End(io.EOF)
			if away > 0 {
				time.Sleep(away)
			}

			if f.a.continues(proxy.Request{Query: "key=anna"}) != continues {
				t.Errorf("after %v, the show goes on: %t", away, !continues)
			}
		})
	}
}

// The jobs of that peer do not run, as if the event of the encoder's end were late.
func TestBreakBeginsBeforeThePeerHearsOfIt(t *testing.T) {
	for _, end := range []error{io.EOF, proxy.ErrPublisherLost} {
		withFleet(t, nil, func(f *fleet) {
			late := f.newPeer("a", func(_ *fleet, c *routing.Config) { c.PublisherGrace = 0 })
			late.shows.SetBreak(time.Minute)
			late.cutOff() // so the rows of the others do not reach it either

			late.perform("key=anna").End(end)
			if !late.continues(proxy.Request{Query: "key=anna"}) {
				t.Errorf("after %v, the encoder begins a new show", end)
			}
		})
	}
}

// The log of that peer still says that the stream is published.
func TestNoShowGoesOnAfterALongOutage(t *testing.T) {
	for outage, continues := range map[time.Duration]bool{3 * time.Second: true, time.Minute: false} {
		withFleet(t, nil, func(f *fleet) {
			f.a.perform("key=anna")
			time.Sleep(time.Minute)

			f.b.cutOff()
			time.Sleep(outage)

			if f.b.continues(proxy.Request{Query: "key=anna"}) != continues {
				t.Errorf("after %v, the show goes on: %t", outage, !continues)
			}
		})
	}
}

func TestRestartedPeerContinuesOnlyAShowThatIsFed(t *testing.T) {
	for _, isFed := range []bool{true, false} {
		withFleet(t, nil, func(f *fleet) {
			encoder := f.a.perform("key=anna")
			time.Sleep(time.Minute)

			if !isFed { // its peer has lost power too, so the stream stays published
				_, err := f.log.Acquire(f.t.Context(), lb.Want{Stream: room(), Protocol: lb.RTMP, Publish: true})
				f.require("the placement", err, nil)
				encoder.End(proxy.ErrShutdown)
			}

			if f.newPeer("b", nil).continues(proxy.Request{Query: "key=anna"}) != isFed {
				t.Errorf("another peer has the encoder: %t; the show goes on: %t", isFed, !isFed)
			}
		})
	}
}

func TestYoungPeerContinuesAShowThatItHasSeenBegin(t *testing.T) {
	withFleet(t, nil, func(f *fleet) {
		young := f.newPeer("b", nil)
		time.Sleep(time.Second)

		f.a.perform("key=anna")
		time.Sleep(time.Second)
		f.a.cutOff()

		if !young.continues(proxy.Request{Query: "key=anna"}) {
			t.Error("the encoder of a dead peer begins a new show")
		}
	})
}

func TestShowWithoutTheLogReachesItLater(t *testing.T) {
	withFleet(t, nil, func(f *fleet) {
		anna := f.a.perform("key=anna")
		f.b.cutOff()
		time.Sleep(time.Minute)

		f.b.perform("key=bella")
		if !f.a.latest().Precedes(f.b.latest()) {
			t.Fatalf("the show %q does not follow %q", f.b.latest(), f.a.latest())
		}

		f.b.cut.Store(nil)
		time.Sleep(2 * time.Second)

		if f.c.latest() != f.b.latest() {
			t.Errorf("the peers have the shows %q and %q", f.c.latest(), f.b.latest())
		}
		f.requireEnd("the encoder of the past show", anna, proxy.ErrNextShow)
	})
}

func TestNoEncoderContinuesTheShowOfAnUnknownOne(t *testing.T) {
	withFleet(t, nil, func(f *fleet) {
		f.a.perform("key=anna").End(proxy.ErrPublisherLost)
		time.Sleep(time.Second)

		f.c.cutOff()
		f.b.shows.Hear(f.c.shows.Begin(f.t.Context(), room(), "bella"))

		if f.b.continues(proxy.Request{Query: "key=anna"}) {
			t.Error("the encoder continues a show that may be anyone's")
		}
	})
}

// The origin has kept the encoder of a dead peer, and the leader has found it there.
func TestEncoderBeginsAShowBesideAnOrphan(t *testing.T) {
	withFleet(t, nil, func(f *fleet) {
		f.a.perform("key=anna").End(io.EOF)
		time.Sleep(time.Second)
		f.require("Adopt", f.log.Adopt(f.t.Context(), "x", room()), nil)

		f.b.watch("key=k")
		if f.b.continues(proxy.Request{Query: "key=anna"}) {
			t.Error("the show goes on")
		}
	})
}

// A peer that wakes publishes its streams again for a moment.
func TestShowThatThePeersHaveGivenUpDoesNotGoOn(t *testing.T) {
	withFleet(t, nil, func(f *fleet) {
		f.a.perform("key=anna").End(io.EOF)
		time.Sleep(time.Minute)

		_, err := f.log.Acquire(f.t.Context(), lb.Want{Stream: room(), Protocol: lb.RTMP, Publish: true})
		f.require("the placement", err, nil)

		if f.b.continues(proxy.Request{Query: "key=anna"}) {
			t.Error("the show goes on")
		}
	})
}

// A peer that releases a refused encoder unpublishes the stream, until the peer of the first has corrected that.
func TestShowOutlastsAMomentAsUnpublished(t *testing.T) {
	sends := func(_ *fleet, c *routing.Config) {
		c.EvictElsewhere = func(context.Context, lb.Stream, sessions.Credentials) time.Duration { return time.Millisecond }
	}

	withFleet(t, sends, func(f *fleet) {
		f.a.perform("key=anna")
		time.Sleep(time.Minute)

		lease, _ := f.a.Publishers(room())[0].Lease()
		f.log.Release(lease)
		defer f.log.Inherit(lease)
		time.Sleep(time.Millisecond)

		onAir := f.a.latest()
		_, err := f.b.open(proxy.Request{Query: "key=bella", Publish: true})
		f.require("the rival", err, proxy.ErrForbidden)

		if f.b.latest() != onAir {
			t.Error("the show is over")
		}
	})
}

func TestMediaThatIsAheadOfTheLogJoinsTheShowOfItsOffer(t *testing.T) {
	for _, hasOffer := range []bool{true, false} {
		offers := func(_ *fleet, c *routing.Config) {
			c.PublishedElsewhere = func(context.Context, lb.Stream) (found sessions.Publishers) {
				if hasOffer {
					found.Add(time.Now())
				}

				return found
			}
		}

		withFleet(t, offers, func(f *fleet) {
			f.a.shows.Begin(f.t.Context(), room(), "anna")

			if f.b.continues(proxy.Request{Permit: permits.Resumed(proxy.Grant{Stream: room()}, true)}) != hasOffer {
				t.Errorf("with an offer: %t; the same show: %t", hasOffer, !hasOffer)
			}
		})
	}
}

// handedOver is the balancer of an old process.
type handedOver struct{ lb.Balancer }

func (handedOver) HandedOver() {}

func TestOldProcessKeepsItsGuestsAndTakesNoNewEncoder(t *testing.T) {
	withFleet(t, nil, func(f *fleet) {
		encoder := f.a.perform("key=anna")
		old := f.ticket(time.Second)
		guest := f.b.watch(old)
		time.Sleep(10 * time.Second)

		f.b.cutOff() // the new process takes its place, while a question is on its way
		time.Sleep(time.Second)
		f.b.SetBalancer(handedOver{f.log})
		time.Sleep(time.Minute)
		f.requireEnd("a connected guest", guest, nil)
		f.b.watch("key=k")

		_, err := f.b.open(proxy.Request{Query: old})
		f.require("a reconnect with an expired ticket", err, proxy.ErrShutdown)

		encoder.End(io.EOF)
		_, err = f.b.open(proxy.Request{Query: "key=bella", Publish: true})
		f.require("an encoder", err, proxy.ErrShutdown)
	})
}
