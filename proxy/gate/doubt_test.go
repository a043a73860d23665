package gate_test

import (
	"errors"
	"fmt"
	"io"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/access"
	"srsx/proxy/gate/show"
	"srsx/proxy/gate/streamkey"
	"srsx/proxy/session/routing"
)

func TestDoubtRemovesOnlyTheSecondGround(t *testing.T) {
	withFleet(t, nil, func(f *fleet) {
		f.a.perform("key=anna")
		old := f.ticket(time.Second)
		expired := f.b.watch(old)
		runsOut := time.Now().Add(time.Minute)
		expiring := f.b.watch(f.ticket(time.Minute))
		valid := f.b.watch(f.ticket(time.Hour))
		time.Sleep(10 * time.Second)
		f.requireEnd("an expired guest of a known show", expired, nil)

		f.b.cutOff()
		time.Sleep(show.DoubtTime + time.Millisecond)
		f.requireEnd("the expired guest", expired, proxy.ErrNextShow)
		f.requireEnd("a guest whose ticket still holds", expiring, nil)

		_, err := f.b.open(proxy.Request{Query: old})
		f.require("its reconnect", err, proxy.ErrForbidden)

		time.Sleep(time.Until(runsOut) + show.AskInterval + time.Millisecond)
		f.requireEnd("the guest whose ticket has run out in doubt", expiring, proxy.ErrNextShow)
		f.requireEnd("the valid guest", valid, nil)
		f.b.watch(f.ticket(time.Hour))

		time.AfterFunc(time.Second, func() { f.b.cut.Store(nil) })
		f.b.watch(old) // it waits for the end of the doubt
	})
}

func TestGuestWhoseKeyHasLeftTheRulesGoesInDoubt(t *testing.T) {
	withFleet(t, nil, func(f *fleet) {
		f.a.perform("key=anna")
		guest := f.b.watch("key=k")

		f.b.guard.Configure(access.Config{Play: []access.Rule{{Keys: []string{"next"}}}})
		time.Sleep(time.Minute)
		f.requireEnd("in its show", guest, nil)

		f.b.cutOff()
		time.Sleep(gossipTime)
		f.requireEnd("in doubt", guest, proxy.ErrNextShow)
	})
}

func withHook(f *fleet, c *routing.Config) { c.Admission = &f.hook }

func TestHookIsAskedAgainOnlyInDoubt(t *testing.T) {
	withFleet(t, withHook, func(f *fleet) {
		f.a.perform("key=anna")

		var guests [3]proxy.Session
		for i := range guests {
			f.hook.tokens.Store(fmt.Sprint("key=k&t=", i), true)
			guests[i] = f.b.watch(fmt.Sprint("key=k&t=", i))
		}

		f.hook.tokens.Delete("key=k&t=0")
		time.Sleep(time.Minute)
		if calls := f.hook.calls.Load(); calls != 3 {
			t.Errorf("a healthy fleet has called the hook %d times for 3 guests", calls)
		}

		f.b.cutOff()
		time.Sleep(gossipTime)
		f.requireEnd("a token that was withdrawn before", guests[0], proxy.ErrNextShow)
		f.requireEnd("a valid token", guests[1], nil)

		f.hook.tokens.Delete("key=k&t=1")
		time.Sleep(time.Minute)
		f.requireEnd("a token that was withdrawn in doubt", guests[1], proxy.ErrNextShow)
		f.requireEnd("the last valid token", guests[2], nil)

		if calls := f.hook.calls.Load(); calls > 15 {
			t.Errorf("a minute of doubt has cost %d calls", calls)
		}
	})
}

func TestExpiredGuestStaysWhileItsShowIsKnown(t *testing.T) {
	for name, fault := range map[string]func(*fleet, proxy.Session){
		"a third peer is lost":                func(f *fleet, _ proxy.Session) { f.c.cutOff() },
		"all peers answer, between two shows": func(_ *fleet, encoder proxy.Session) { encoder.End(io.EOF) },
		"it is silent beside a dead peer": func(f *fleet, encoder proxy.Session) {
			f.c.cutOff()
			time.Sleep(time.Minute)
			stallEncodersPeer(f, encoder)
		},
		"the encoder returns at another peer":       moveEncoder,
		"the encoder's peer is silent for a moment": stallEncodersPeer,
	} {
		withFleet(t, nil, func(f *fleet) {
			encoder := f.a.perform("key=anna")
			guest := f.b.watch(f.ticket(time.Second))
			time.Sleep(10 * time.Second)

			fault(f, encoder)
			time.Sleep(time.Minute)
			f.requireEnd(name, guest, nil)
		})
	}
}

func moveEncoder(f *fleet, encoder proxy.Session) {
	encoder.End(proxy.ErrPublisherLost)
	time.Sleep(3 * time.Second)
	f.c.perform("key=anna")
	time.Sleep(time.Second)
	f.a.cutOff()
}

func stallEncodersPeer(f *fleet, _ proxy.Session) {
	time.Sleep(100 * time.Millisecond)
	f.a.cutOff()
	time.Sleep(1500 * time.Millisecond)
	f.a.cut.Store(nil)
}

// The guest's peer and the next performer's are on two sides of a partition. Either may be the one with the log.
func TestNextShowStartsAfterTheExpiredGuestsOfTheOtherSide(t *testing.T) {
	for _, delay := range []time.Duration{0, time.Second, 4 * time.Second, time.Minute} {
		for _, cut := range []int{1, 2} {
			withFleet(t, nil, func(f *fleet) {
				anna := f.a.perform("key=anna")
				expired := f.b.watch(f.ticket(time.Second))
				valid := f.b.watch(f.ticket(time.Hour))
				time.Sleep(10 * time.Second)
				anna.End(io.EOF)
				time.Sleep(time.Second)

				f.peers()[cut].cutOff()
				time.Sleep(delay)

				came := time.Now()
				f.c.perform("key=bella")

				what := fmt.Sprintf("%v after peer %d was cut off", delay, cut)
				f.requireEnd(what+", the expired guest", expired, proxy.ErrNextShow)
				f.requireEnd(what+", the valid guest", valid, nil)

				if waited := time.Since(came); waited > 4*time.Second || (delay > gossipTime && waited > 0) {
					t.Errorf("%s, the encoder waits for %v", what, waited)
				}
			})
		}
	}
}

// The majority has long missed that peer, so its next encoder does not wait.
func TestDoubtTakesNoTimeAtAPeerThatHasLongBeenWithoutRedis(t *testing.T) {
	withFleet(t, nil, func(f *fleet) {
		f.hasRedis.Store(true)
		anna := f.a.perform("key=anna")
		expired := f.a.watch(f.ticket(time.Second))
		f.a.cutOff()
		time.Sleep(time.Minute + 100*time.Millisecond)
		f.requireEnd("in its show", expired, nil)

		anna.End(io.EOF)
		time.Sleep(800 * time.Millisecond)
		f.requireEnd("after its show", expired, proxy.ErrNextShow)
	})
}

// MediaMTX lets the next performer push the last one out, and closes its viewers.
func TestGuestThatComesBackToItsOriginNeedsANewAnswer(t *testing.T) {
	withFleet(t, nil, func(f *fleet) {
		anna := f.a.perform("key=anna")
		expired := f.b.watch(f.ticket(time.Second))
		valid := f.b.watch(f.ticket(time.Hour))
		f.c.cutOff()
		time.Sleep(time.Minute + 100*time.Millisecond)
		f.require("in its show", expired.ConfirmShow(f.t.Context()), nil)

		anna.End(io.EOF)
		f.require("after its show", expired.ConfirmShow(f.t.Context()), proxy.ErrNextShow)
		f.require("a valid guest", valid.ConfirmShow(f.t.Context()), nil)
	})
}

func TestOnlyTheEncodersPeerIsAskedAboutAShow(t *testing.T) {
	withFleet(t, nil, func(f *fleet) {
		encoder := f.a.perform("key=anna")
		guests := []proxy.Session{f.b.watch("key=k"), f.b.watch("key=k")}
		countFor := func(period time.Duration) int64 {
			time.Sleep(time.Minute)
			before := f.questions.Load()
			time.Sleep(period)

			return f.questions.Load() - before
		}

		if asked := countFor(10 * show.AskInterval); asked > 11 {
			t.Errorf("%d questions in 10 intervals", asked)
		}

		for _, s := range append(guests, encoder) {
			s.End(nil)
		}

		if asked := countFor(time.Minute); asked > 0 {
			t.Errorf("%d questions about a finished show", asked)
		}
	})
}

func TestCutOffPeerThatSeesAnotherPublisherHoldsBackStreamKeys(t *testing.T) {
	servesAlone := func(_ *fleet, c *routing.Config) { c.ServesAlone = true }
	atOrigin := func(f *fleet) { f.publisher.Store(new("second")) }
	here := func(key string) func(*fleet) {
		return func(f *fleet) { f.b.perform("key=" + key) }
	}

	for name, c := range map[string]struct {
		change func(*fleet, *routing.Config)
		next   func(*fleet)
		want   error
	}{
		"the same publisher":      {nil, func(*fleet) {}, nil},
		"the origin has no API":   {nil, func(f *fleet) { f.publisher.Store(nil) }, nil},
		"only heard of":           {nil, func(f *fleet) { f.b.shows.Hear(f.c.shows.Begin(f.t.Context(), room(), "bella")) }, nil},
		"another at the origin":   {nil, atOrigin, lb.ErrUndecided},
		"another at this peer":    {nil, here("bella"), lb.ErrUndecided},
		"the same, at this peer":  {nil, here("anna"), nil},
		"another, if it is alone": {servesAlone, atOrigin, nil},
	} {
		withFleet(t, c.change, func(f *fleet) {
			_, secret, _, err := f.issuer.Create(f.t.Context(), streamkey.Key{Stream: room()})
			f.require("the key", err, nil)

			f.publisher.Store(new("first"))
			f.a.perform("key=anna")
			guest := f.b.watch("key=" + secret)
			signed := f.b.watch(f.ticket(time.Hour))
			time.Sleep(time.Second)

			f.b.cutOff()
			time.Sleep(time.Minute)
			c.next(f)
			time.Sleep(time.Second)

			if end := guest.Context().Err(); (end == nil) != (c.want == nil) {
				t.Errorf("%s: the guest has ended with %v", name, end)
			}

			f.requireEnd(name+", a signed address", signed, nil)

			_, err = f.b.open(proxy.Request{Query: "key=" + secret})
			if !errors.Is(err, c.want) {
				t.Errorf("%s: a new guest gets %v; want %v", name, err, c.want)
			}

			f.b.cut.Store(nil)
			f.b.watch("key=" + secret)
		})
	}
}
