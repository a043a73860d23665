package local

import (
	"context"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/replica"
)

func (b *Balancer) status(o lb.Origin) lb.OriginStatus {
	status := lb.OriginStatus{Origin: o}
	status.LastSeen, status.Load = b.decider.LastSeen(o.ID)
	b.mu.Lock()
	defer b.mu.Unlock()
	status.Streams = b.state.StreamsOn(o.ID)
	return status
}

// Register implements lb.Balancer.
func (b *Balancer) Register(ctx context.Context, r lb.Registration) error {
	former, known := b.replica.Origin(r.Origin.ID)
	if known {
		if err := b.decider.Admit(ctx, former, r); err != nil {
			return err
		}
	}
	if err := b.put(r); err != nil {
		return err
	}
	b.decider.Heard(former, r)
	return nil
}

func (b *Balancer) put(r lb.Registration) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		return lb.ErrClosed
	}
	news, ok, err := b.decider.News(b.state, r)
	if !ok {
		return lb.ErrorOf(err)
	}
	result := b.apply(news)
	b.keepHeld(r.Origin, result.Changes)
	return lb.ErrorOf(result.Err)
}

// keepHeld places again what an origin lost by its restart and sessions are on:
// those found the new run before its heartbeat did. b.mu is held.
func (b *Balancer) keepHeld(o lb.Origin, changes []fsm.Change) {
	for _, c := range changes {
		_, held, publishing := b.replica.Holding(c.Stream, replica.Hold{})
		if c.Kind != fsm.Released || !held {
			continue
		}
		again := b.apply(fsm.Place{Stream: c.Stream, Origin: o.ID, Incarnation: o.Incarnation, Holder: b.self, Publish: publishing})
		if again.Err == nil {
			b.replica.Adopt(&again.Placement)
		}
	}
}

// Suspect implements lb.Balancer.
func (b *Balancer) Suspect(id lb.OriginID, reason error) { b.decider.Suspect(id, reason) }

// ProposeUp implements liveness.Proposer.
func (b *Balancer) ProposeUp(id lb.OriginID, inc lb.Incarnation, reason string) {
	_ = b.operate(context.Background(), fsm.SetUp{ID: id, Incarnation: inc, Up: true, Reason: reason}) // stale: no longer of interest
}

// ProposeDown implements liveness.Proposer.
func (b *Balancer) ProposeDown(id lb.OriginID, inc lb.Incarnation, reason string) {
	_ = b.operate(context.Background(), fsm.SetUp{ID: id, Incarnation: inc, Up: false, Reason: reason}) // as above
	b.replica.Wake()                                                                                    // who waits for a verdict on this origin has it
}
