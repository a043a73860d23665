package routing_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/session/access"
	"srsx/proxy/session/routing"
)

func TestReviewAfterAFreezeWaitsForTheGuestsOfAPastShow(t *testing.T) {
	for name, c := range map[string]struct {
		meanwhile func(*cutOffPeer)
		want      error
	}{
		"the same show": {func(*cutOffPeer) {}, nil},
		"the next show": {
			func(p *cutOffPeer) { p.miss(func(ctx context.Context) { p.shows.Begin(ctx, stream, "another") }) }, proxy.ErrNextShow,
		},
		"no log": {func(p *cutOffPeer) { p.hasLostLog.Store(true) }, lb.ErrUndecided},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := startCutOffPeer(t, routing.Config{})
			guest, err := p.open(t, false)
			requireErr(t, "the guest", err, nil)

			context.AfterFunc(guest.Context(), func() {
				time.Sleep(time.Second) // a busy peer closes slowly
				guest.End(nil)
			})
			defer time.Sleep(time.Minute)
			defer guest.End(nil)

			p.guard.Configure(access.Config{Play: []access.Rule{{Keys: []string{"next"}}}})
			c.meanwhile(p)
			p.router.ReviewAfterFreeze(t.Context())

			requireErr(t, name, context.Cause(guest.Context()), c.want)
			if isOpen := len(p.router.Sessions()) > 0; isOpen != (c.want == nil) {
				t.Errorf("%s: the guest's session is open: %t", name, isOpen)
			}
		})
	}
}
