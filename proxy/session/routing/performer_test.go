package routing_test

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/proxy"
	"srsx/proxy/session/routing"
	"srsx/proxy/session/show"
)

// startSide returns a peer that may work alone. The other member is missing, and the stream has had no show.
func startSide(t *testing.T) *cutOffPeer {
	t.Helper()

	p := newPeerWithoutShows(t, newStore(t), routing.Config{ServesAlone: true, CheckInterval: time.Second})
	p.publisher.Store(new(""))
	p.Release(p.lease)
	go p.router.Run(t.Context()) //nolint:errcheck // it returns nil

	return p
}

// perform has a short show, a minute from now.
func (p *cutOffPeer) perform(t *testing.T) error {
	t.Helper()
	time.Sleep(time.Minute)

	encoder, err := p.open(t, true)
	if err != nil {
		return err
	}

	encoder.Count(1, 0)
	time.Sleep(5 * time.Second)
	encoder.End(nil)

	return nil
}

// meetOtherMember returns the shows of the member q, which answers while isInReach says so.
func (p *cutOffPeer) meetOtherMember(t *testing.T, isInReach func() bool) *show.Register {
	t.Helper()

	other := group.New("q", "q")
	member := group.Member{ID: "q", Name: "q", State: group.Alive}

	p.group.Connect(group.Backend{
		Known: func() []group.Member { return append(withFailedMember()[:1], member) },
		Live:  func() []group.Member { return []group.Member{member} },
		AskPeer: func(_ context.Context, _ string, message []byte) ([]byte, error) {
			if !isInReach() {
				return nil, context.DeadlineExceeded
			}

			return other.Answer(message) //nolint:contextcheck // as from the network
		},
	})

	return show.NewRegister(newStore(t), other, allGuarded{}, slog.New(slog.DiscardHandler))
}

// The origin's API cannot tell whether the other side has a show at another origin.
func TestOnlyOnePerformerCanBeginOnEitherSide(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := startSide(t)
		requireErr(t, "an encoder without a stream key", p.perform(t), proxy.ErrUnknownShow)

		p.newEncoderKey(t)
		requireErr(t, "the holder of the only key", p.perform(t), nil)

		anna := p.encoderKey
		annasShow := p.shows.Latest(stream).ID
		p.newEncoderKey(t)
		requireErr(t, "the holder of a second key", p.perform(t), proxy.ErrUnknownShow)

		if p.shows.Latest(stream).ID != annasShow {
			t.Error("the refused encoder has begun a show")
		}

		bella := p.encoderKey
		p.encoderKey = anna
		requireErr(t, "the last encoder", p.perform(t), nil)

		requireErr(t, "stream end", p.shows.Close(t.Context(), stream), nil)
		requireErr(t, "the last encoder after stream end", p.perform(t), nil)

		p.encoderKey = bella
		p.removeOtherMember()
		requireErr(t, "the second, with all members", p.perform(t), nil)
	})
}

// The other side has missed the revocation, and may have the old key's show.
func TestReplacedKeyBringsNoSecondPerformer(t *testing.T) {
	for _, hasPerformed := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			p := startSide(t)
			p.newEncoderKey(t)

			if hasPerformed {
				requireErr(t, "the holder of the old key", p.perform(t), nil)
			}

			_, err := p.issuer.Revoke(t.Context(), p.issuer.IDsOf(stream, true, 1)[0])
			requireErr(t, "the revocation", err, nil)

			p.newEncoderKey(t)
			requireErr(t, "the holder of the new key", p.perform(t), proxy.ErrUnknownShow)
		})
	}
}

func TestEachMemberKnowsTheShowOfANewPerformer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := startSide(t)
		others := p.meetOtherMember(t, func() bool { return true })

		var file string
		others.Restore("", func(text string) error {
			file = text
			return nil
		})

		requireErr(t, "the encoder", p.perform(t), nil)

		if want := string(p.shows.Latest(stream).ID) + "\n"; file != want {
			t.Errorf("the other member has saved %q; want %q", file, want)
		}
	})
}

func TestNewPerformerIsRefusedIfAMemberMissesTheShow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := startSide(t)
		p.meetOtherMember(t, func() bool { return p.shows.Latest(stream).ID == "" })

		requireErr(t, "the encoder", p.perform(t), proxy.ErrUnknownShow)
		requireErr(t, "its next try", p.perform(t), proxy.ErrUnknownShow)
	})
}

func TestLastPerformerIsRefusedOnceAnotherShowHasBegun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := startSide(t)
		p.newEncoderKey(t)
		requireErr(t, "the first show", p.perform(t), nil)

		elsewhere := show.NewRegister(newStore(t), group.New("q", "q"), allGuarded{}, slog.New(slog.DiscardHandler))
		p.shows.Hear(elsewhere.Begin(t.Context(), stream, "bella"))

		requireErr(t, "the next show", p.perform(t), proxy.ErrUnknownShow)
	})
}

// The leader finds such a stream at its origin, and would not see one show follow another.
func TestShowOfTheOtherSideIsNotServed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := startSide(t)
		time.Sleep(time.Minute)

		p.publisher.Store(new("of the other side"))
		_, err := p.Acquire(t.Context(), lb.Want{Stream: stream, Protocol: lb.RTMP, Publish: true})
		requireErr(t, "the placement", err, nil)
		time.Sleep(time.Minute)

		_, err = p.open(t, false)
		requireErr(t, "a guest", err, proxy.ErrUnknownShow)

		p.removeOtherMember()
		time.Sleep(time.Minute)

		_, err = p.open(t, false)
		requireErr(t, "a guest, with all members", err, nil)
	})
}

// That peer would let the encoder continue.
func TestEndOfAShowFailsWhileAPeerMayWorkAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := startSide(t)
		p.newEncoderKey(t)
		requireErr(t, "the show", p.perform(t), nil)

		_, _, err := p.router.EndShow(t.Context(), stream)
		requireErr(t, "with a member missing", err, proxy.ErrUnknownShow)

		p.removeOtherMember()
		_, _, err = p.router.EndShow(t.Context(), stream)
		requireErr(t, "with all members", err, nil)
	})
}

// The router's jobs do not run, as if the event of the encoder's end were late.
func TestBreakHoldsForAnEncoderThatIsBackAtOnce(t *testing.T) {
	for away, continues := range map[time.Duration]bool{time.Second: true, 90 * time.Second: false} {
		synctest.Test(t, func(t *testing.T) {
			p := newPeerWithoutShows(t, newStore(t), routing.Config{})
			p.shows.SetBreak(time.Minute)
			p.publisher.Store(new(""))
			p.Release(p.lease)

			requireErr(t, "the show", p.perform(t), nil)
			first := p.shows.Latest(stream).ID

			time.Sleep(away)
			_, err := p.open(t, true)
			if got := p.shows.Latest(stream).ID; err != nil || (got == first) != continues {
				t.Errorf("after %v: %v, and the show %s follows %s", away, err, got, first)
			}
		})
	}
}
