package routing_test

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/proxy/gate/show"
	"srsx/proxy/session/routing"
)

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

// Both sides of a partition could otherwise have a show of one stream, and the shows would merge when it ends.
func TestPeerThatWorksAloneTakesNoGuardedEncoder(t *testing.T) {
	for name, prepare := range map[string]func(*testing.T, *cutOffPeer){
		"the first show": func(_ *testing.T, p *cutOffPeer) { p.Release(p.lease) },
		"the next show": func(t *testing.T, p *cutOffPeer) { //nolint:thelper // it is a part of the test
			p.newPerformer(t)
			p.Release(p.lease)
		},
		"the return to a show": func(t *testing.T, p *cutOffPeer) { //nolint:thelper // it is a part of the test
			p.newPerformer(t)
			p.shows.SetBreak(time.Hour)
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := newPeerWithoutShows(t, newStore(t), routing.Config{ServesAlone: true})
			p.publisher.Store(new(""))
			prepare(t, p)
			before := p.shows.Latest(stream).ID

			go p.router.Run(t.Context()) //nolint:errcheck // it returns nil
			time.Sleep(time.Minute)
			p.worksAlone.Store(true)

			requireErr(t, name, p.perform(t), lb.ErrUndecided)
			if p.shows.Latest(stream).ID != before {
				t.Errorf("%s: the refused encoder has begun a show", name)
			}

			p.worksAlone.Store(false)
			requireErr(t, name+", with the majority", p.perform(t), nil)
		})
	}
}

// The peer has heard of the show, but the log has not said whose it is.
func TestNoEncoderContinuesTheShowOfAnUnknownOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPeerWithoutShows(t, newStore(t), routing.Config{})
		p.publisher.Store(new(""))
		p.removeOtherMember()
		p.newEncoderKey(t)

		go p.router.Run(t.Context()) //nolint:errcheck // it returns nil
		time.Sleep(time.Minute)

		elsewhere := show.NewRegister(newStore(t), group.New("q", "q"), allGuarded{}, slog.New(slog.DiscardHandler))
		heard := elsewhere.Begin(t.Context(), stream, "bella")
		p.shows.Hear(heard)

		_, err := p.open(t, true)
		if got := p.shows.Latest(stream).ID; err != nil || got == heard {
			t.Errorf("%v, and the show %s follows %s", err, got, heard)
		}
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
