package routing_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/proxy"
	"srsx/proxy/session/routing"
	"srsx/proxy/session/sessions"
)

// miss makes a change that the peer learns only when it reads the log.
func (p *cutOffPeer) miss(change func(context.Context)) {
	var once sync.Once

	p.group.Connect(group.Backend{Known: withFailedMember, Barrier: func(ctx context.Context) error {
		once.Do(func() { change(ctx) })
		return nil
	}})
}

func TestThawedPeerConnectsNoEncoderOfAPastShow(t *testing.T) {
	for want, change := range map[error]func(context.Context, *cutOffPeer){
		nil:                func(context.Context, *cutOffPeer) {},
		proxy.ErrNextShow:  func(ctx context.Context, p *cutOffPeer) { p.shows.Begin(ctx, stream, "another") },
		proxy.ErrShowEnded: func(ctx context.Context, p *cutOffPeer) { _ = p.shows.Close(ctx, stream) },
	} {
		synctest.Test(t, func(t *testing.T) {
			p := startCutOffPeer(t, routing.Config{})
			encoder, err := p.open(t, true)
			requireErr(t, "the encoder", err, nil)

			p.miss(func(ctx context.Context) { change(ctx, p) })
			requireErr(t, "a further connection", encoder.ConfirmShow(t.Context()), want)
			requireErr(t, "its session", context.Cause(encoder.Context()), want)
		})

		synctest.Test(t, func(t *testing.T) {
			p := startCutOffPeer(t, routing.Config{})
			p.miss(func(ctx context.Context) { change(ctx, p) })

			_, err := p.open(t, true)
			requireErr(t, "an encoder that returns", err, want)
		})
	}
}

func TestCutOffPeerConnectsAnEncoderOnlyIfItKnowsTheShow(t *testing.T) {
	for name, c := range map[string]struct {
		config routing.Config
		others group.Backend
		want   error
	}{
		"a member is missing": {others: group.Backend{Known: withFailedMember}, want: lb.ErrUndecided},
		"all members answer":  {},
		"it may work alone":   {config: routing.Config{ServesAlone: true}, others: group.Backend{Known: withFailedMember}, want: lb.ErrUndecided},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := startCutOffPeer(t, c.config)
			p.newPerformer(t)
			p.publisher.Store(new(""))

			encoder, err := p.open(t, true)
			requireErr(t, "the encoder", err, nil)

			p.group.Connect(c.others)
			p.hasLostLog.Store(true)

			requireErr(t, name, encoder.ConfirmShow(t.Context()), c.want)
			requireErr(t, name+", its session", context.Cause(encoder.Context()), nil)
		})
	}
}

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

func TestMediaThatIsAheadOfTheLogJoinsTheShowOfItsOffer(t *testing.T) {
	for _, hasOffer := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			p := startCutOffPeer(t, routing.Config{PublishedElsewhere: func(context.Context, lb.Stream) (found sessions.Publishers) {
				if hasOffer {
					found.Add(time.Now())
				}

				return found
			}})
			p.Release(p.lease)
			time.Sleep(time.Second)
			offered := p.shows.Latest(stream).ID

			media := request()
			media.Permit = proxy.ResumedPermit(proxy.Grant{Stream: stream}, true)
			_, err := p.router.Open(t.Context(), media)
			requireErr(t, "the media", err, nil)

			if isSame := p.shows.Latest(stream).ID == offered; isSame != hasOffer {
				t.Errorf("with an offer: %t; the same show: %t", hasOffer, isSame)
			}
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
