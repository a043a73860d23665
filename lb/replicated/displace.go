package replicated

import (
	"context"
	"slices"

	"srsx/fsm"
	"srsx/lb"
)

// Displace implements lb.Balancer.
func (b *Balancer) Displace(ctx context.Context, l lb.Lease, w lb.Want) error {
	w.Avoid = slices.Concat(w.Avoid, []lb.OriginID{l.Origin.ID})
	explanation, err := b.Explain(ctx, w)
	if err != nil {
		return err
	}
	p := explanation.Placed
	if p == nil || p.Origin != l.Origin.ID {
		return translate(fsm.ErrStale)
	}
	if p.Found() {
		return translate(fsm.ErrFound)
	}
	chosen := slices.IndexFunc(explanation.Candidates, func(c lb.Candidate) bool { return c.Chosen })
	if chosen < 0 {
		return lb.ErrNoOrigin
	}
	to, _ := b.snapshot.Load().Origin(explanation.Candidates[chosen].Origin)
	return b.propose(ctx, fsm.Move{Stream: w.Stream, To: to.ID, Incarnation: to.Incarnation})
}
