package replicated

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"slices"
	"time"

	"srsx/fsm"
	"srsx/lb"
)

// Origin implements lb.Balancer.
func (b *Balancer) Origin(id lb.OriginID) (lb.OriginStatus, bool) {
	o, ok := b.snapshot.Load().Origin(id)
	if !ok {
		return lb.OriginStatus{}, false
	}
	return b.originStatus(o), true
}

// Origins implements lb.Balancer.
func (b *Balancer) Origins() []lb.OriginStatus {
	known := b.snapshot.Load().Origins()
	all := make([]lb.OriginStatus, len(known))
	for i, o := range known {
		all[i] = b.originStatus(o)
	}
	return all
}

func (b *Balancer) originStatus(o lb.Origin) lb.OriginStatus {
	last := b.heartbeats.of(o.ID)
	status := lb.OriginStatus{Origin: o, WhyDown: b.whyDown(o), LastSeen: last.at, Load: cmp.Or(last.load, last.polled), RoundTrip: b.measured.roundTrip(&o)}
	if o.Static { // the leader has only asked it for its load
		status.LastSeen = time.Time{}
	}
	if node := b.node.Load(); node != nil {
		(*node).View(func(s *fsm.State) { status.Streams = s.StreamsOn(o.ID) })
	}
	return status
}

// List implements lb.Balancer. It reads the state, because snapshots have no index by origin.
func (b *Balancer) List(q lb.ListQuery) (page []lb.Placement, total int) {
	node := b.node.Load()
	if node == nil {
		return nil, 0
	}
	var listed iter.Seq[lb.Placement]
	(*node).View(func(s *fsm.State) { listed, total = s.List(q) })
	return slices.Collect(listed), total
}

// Drain implements lb.Balancer.
func (b *Balancer) Drain(ctx context.Context, id lb.OriginID, deadline time.Time) error {
	return b.propose(ctx, fsm.Drain{ID: id, Until: deadline})
}

// Ready implements lb.Balancer.
func (b *Balancer) Ready(ctx context.Context, id lb.OriginID) error {
	return b.propose(ctx, fsm.Ready{ID: id})
}

// Remove implements lb.Balancer.
func (b *Balancer) Remove(ctx context.Context, id lb.OriginID) error {
	return b.propose(ctx, fsm.RemoveOrigin{ID: id})
}

// SetWeight implements lb.Balancer.
func (b *Balancer) SetWeight(ctx context.Context, id lb.OriginID, weight uint32) error {
	return b.propose(ctx, fsm.Weigh{ID: id, Weight: weight})
}

// Forget implements lb.Balancer.
func (b *Balancer) Forget(ctx context.Context, s lb.Stream) error {
	err := b.propose(ctx, fsm.Forget{Stream: s})
	if errors.Is(err, lb.ErrNotFound) && b.suspects.IsSuspect(s) {
		return b.releaseUnplaced(ctx, s)
	}

	return err
}

func (b *Balancer) propose(ctx context.Context, c fsm.Command) error {
	node, err := b.runningNode()
	if err != nil {
		return err
	}
	return proposeOne(ctx, node, c)
}

func proposeOne(ctx context.Context, node Node, c fsm.Command) error {
	results, err := node.Propose(ctx, c)
	if err != nil {
		return undecided(err)
	}
	return translate(results[0].Err)
}

type explainRequest struct {
	lb.Want

	Peer string `json:",omitempty"` // that asks
}

// Explain implements lb.Balancer. It asks the leader, which knows the loads, and
// falls back to the local state.
func (b *Balancer) Explain(ctx context.Context, w lb.Want) (e lb.Explanation, err error) {
	node, err := b.runningNode()
	if err != nil {
		return e, err
	}
	request := explainRequest{w, b.config.Holder.Peer}
	if call(ctx, node, requestExplain, request, &e) != nil {
		e = newDecider(b.policy.Load, noLimits).explain(node, request)
	}
	return e, nil
}

type planRequest struct {
	Origin lb.OriginID
	Limit  int `json:"Most"`
}

// PlanDrain implements lb.Balancer, with the same fallback as Explain.
func (b *Balancer) PlanDrain(ctx context.Context, id lb.OriginID, limit int) (shifts []lb.Shift, err error) {
	node, err := b.runningNode()
	if err != nil {
		return nil, err
	}
	if _, known := b.snapshot.Load().Origin(id); !known {
		return nil, lb.ErrNotFound
	}
	request := planRequest{id, limit}
	if call(ctx, node, requestPlan, request, &shifts) != nil {
		shifts = newDecider(b.policy.Load, noLimits).planDrain(node, request)
	}
	return shifts, nil
}
