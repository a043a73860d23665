package replicated

import (
	"context"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/load"
)

func (l *leader) handleUsage(ctx context.Context, r load.Report) usageReply {
	d := l.decider

	d.mu.Lock()
	d.ledger.Record(l.replica.snapshot.Load(), r, d.clock.now())
	reply := usageReply{IdleInterval: time.Duration(d.ledger.Peers()) * timePerIdlePeer}
	d.mu.Unlock()

	l.rebalancer.spareFixed(ctx)
	if pools := l.pools.Load(); pools != nil {
		reply.Pools = *pools
	}

	return reply
}

// lacksUsage reports whether the leader is new to a peer, or has forgotten it.
func (l *leader) lacksUsage(peer string) bool {
	l.decider.mu.Lock()
	defer l.decider.mu.Unlock()

	return l.decider.ledger.RoundTrips(peer) == nil
}

func (l *leader) handleFixed(ctx context.Context, r fixedReport) group.Nothing {
	d := l.decider

	d.mu.Lock()
	for _, stream := range r.Streams {
		d.ledger.RecordFixed(r.Peer, stream)
	}
	d.mu.Unlock()

	l.rebalancer.spareFixed(ctx)
	return group.Nothing{}
}

// refreshLedger must run before the first seat is granted, because the number of peers sets the room for their checks.
func (l *leader) refreshLedger(context.Context) {
	peers := len(l.group.Names()) // one that restarts checks the origins again

	d := l.decider
	state := l.replica.snapshot.Load()

	d.mu.Lock()
	d.seats.expire()
	d.ledger.Refresh(state, d.clock.now(), peers)
	d.mu.Unlock()

	var claimants []group.Member
	if l.registry == nil && isSmallAndLimited(l.group, state, &d.policy().Limits) { // otherwise keepShares does that
		claimants = l.group.Others().Members
	}

	l.node.View(func(s *fsm.State) {
		d.mu.Lock()
		defer d.mu.Unlock()

		d.noteUnheardLocked(s, claimants)
	})
}

// refreshLoads keeps the pools up to date, and drives the rebalancer.
func (l *leader) refreshLoads(ctx context.Context) {
	l.pools.Store(new(l.capacity().Pools))
	l.rebalancer.tick(ctx)
}

func (l *leader) capacity() lb.Capacity {
	var origins []load.Origin
	l.node.View(func(s *fsm.State) {
		l.decider.mu.Lock()
		defer l.decider.mu.Unlock()

		origins = l.decider.gaugesLocked(s)
	})

	return load.Capacity(origins, l.decider.policy().Rules)
}

// gaugesLocked returns all origins with their loads, ordered by id.
func (d *decider) gaugesLocked(s *fsm.State) []load.Origin {
	known := s.Origins()
	origins := make([]load.Origin, len(known))
	for i := range known {
		o := &known[i]
		origins[i] = load.Origin{Origin: *o, Gauge: d.policy().Gauge(o, s.StreamsOn(o.ID), d.loadLocked(o.ID), d.ledger.Scale())}
	}

	return origins
}
