package routing_test

import (
	"context"
	"slices"
	"testing"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/origin/health"
)

// forgiving clears an origin's record while a session abandons it, as a probe does that only connects.
type forgiving struct {
	lb.Balancer

	health *health.Monitor
	wants  []lb.Want
}

func (b *forgiving) Abandon(ctx context.Context, l lb.Lease) error {
	b.health.Note(ctx, &l.Origin, lb.RTMP, health.Event{Kind: health.Dialed})
	return b.Balancer.Abandon(ctx, l)
}

func (b *forgiving) Acquire(ctx context.Context, w lb.Want) (lb.Lease, error) {
	b.wants = append(b.wants, w)
	return b.Balancer.Acquire(ctx, w)
}

func TestSessionAvoidsTheOriginThatHasJustFailedIt(t *testing.T) {
	withFleet(t, 1, func(t *testing.T, f *fleet) {
		t.Helper()
		s := f.start("new", proxy.Request{Publish: true})
		failed := s.Origin().ID

		b := &forgiving{Balancer: f.balancer, health: f.router.Health()}
		f.router.SetBalancer(b)
		f.inflict(kill, failed)
		mustDial(t, s)

		if len(b.wants) == 0 || !slices.Contains(b.wants[0].Avoid, failed) {
			t.Errorf("the session asks for %+v; want it to avoid %s", b.wants, failed)
		}
	})
}
