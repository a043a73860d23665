package replicated

import (
	"context"
	"errors"
	"iter"
	"slices"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/suspect"
)

// operator changes origins and placements on command.
type operator struct {
	*core

	suspects *suspect.Register
}

// List implements lb.Balancer. It reads the state, because snapshots have no index by origin.
func (op *operator) List(q lb.ListQuery) (page []lb.Placement, total int) {
	node := op.log.node.Load()
	if node == nil {
		return nil, 0
	}

	var listed iter.Seq[lb.Placement]
	(*node).View(func(s *fsm.State) { listed, total = s.List(q) })
	return slices.Collect(listed), total
}

// Drain implements lb.Balancer.
func (op *operator) Drain(ctx context.Context, id lb.OriginID, deadline time.Time) error {
	until, err := op.log.drainUntil(ctx, id, deadline)
	if err != nil {
		return err
	}

	return op.log.proposeSetting(ctx, fsm.Drain{ID: id, Until: until})
}

// Ready implements lb.Balancer.
func (op *operator) Ready(ctx context.Context, id lb.OriginID) error {
	return op.log.proposeSetting(ctx, fsm.Ready{ID: id})
}

// Remove implements lb.Balancer.
func (op *operator) Remove(ctx context.Context, id lb.OriginID) error {
	return op.log.propose(ctx, fsm.RemoveOrigin{ID: id})
}

// SetWeight implements lb.Balancer.
func (op *operator) SetWeight(ctx context.Context, id lb.OriginID, weight uint32) error {
	return op.log.proposeSetting(ctx, fsm.Weigh{ID: id, Weight: weight})
}

// Forget implements lb.Balancer.
func (op *operator) Forget(ctx context.Context, s lb.Stream) error {
	err := op.log.propose(ctx, fsm.Forget{Stream: s})
	if errors.Is(err, lb.ErrNotFound) && op.suspects.IsSuspect(s) {
		return op.releaseUnplaced(ctx, s)
	}

	return err
}
