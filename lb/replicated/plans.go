package replicated

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/load"
	"srsx/lb/rebalance"
)

// drainPlan is the latest plan for the streams of one origin. The operator's preview and the drain itself
// both read it, and each new one starts from it; see [rebalance.Fleet.Earlier].
type drainPlan struct {
	madeAt   time.Time
	outdated bool // an origin has changed since
	shifts   []lb.Shift
	moves    []lb.PlannedMove       // in the same order
	targets  map[uint64]lb.OriginID // by generation
	needs    map[uint64]moveNeed    // the last request for each generation
}

// fleetLocked returns the input of a plan, without streams.
func (d *decider) fleetLocked(s *fsm.State) rebalance.Fleet {
	f := rebalance.Fleet{
		Policy: d.policy(), Scale: d.ledger.Scale(), Origins: d.gaugesLocked(s), Closed: d.ledger.Ejected(),
		Kinds: make(map[lb.OriginID]lb.Kind), RoundTrips: make(map[string]map[lb.OriginID]time.Duration),
	}

	for _, o := range f.Origins {
		f.Kinds[o.ID] = d.kindOf(o.Origin)
	}

	return f
}

// addStreamLocked adds a placement to a fleet, as it will be once its current move is over.
func (d *decider) addStreamLocked(f *rebalance.Fleet, p *lb.Placement) *rebalance.Stream {
	staying, leaving := load.Destinations(p)
	for _, id := range leaving {
		if i := slices.IndexFunc(f.Origins, func(o load.Origin) bool { return o.ID == id }); i >= 0 {
			f.Origins[i].Streams-- // the ledger has moved its load already
		}
	}

	publisher, _ := d.ledger.Publisher(p.Stream)
	peer := cmp.Or(publisher, firstHolder(p))
	f.RoundTrips[peer] = d.ledger.RoundTrips(peer)

	f.Streams = append(f.Streams, rebalance.Stream{
		Name: p.Stream, Generation: p.Generation, Origins: staying, Peer: peer,
		Usage: d.ledger.ShareOn(p.Stream, staying[0]), Needs: d.ledger.Needs(p.Stream), Obstacle: d.ledger.Obstacle(p),
	})
	return &f.Streams[len(f.Streams)-1]
}

// planDrain answers an operator's request for a plan.
func (d *decider) planDrain(node Node, r planRequest) (shifts []lb.Shift) {
	node.View(func(s *fsm.State) {
		from, known := s.Origin(r.Origin)
		if !known {
			return
		}

		d.mu.Lock()
		defer d.mu.Unlock()
		plan := d.drainPlanLocked(from.ID)
		d.replanLocked(s, from, plan)
		shifts = plan.shifts[:min(max(r.Limit, 0), len(plan.shifts))]
	})
	return shifts
}

func (d *decider) drainPlanLocked(from lb.OriginID) *drainPlan {
	if d.drains[from] == nil {
		d.drains[from] = &drainPlan{needs: make(map[uint64]moveNeed)}
	}

	return d.drains[from]
}

// noteNeeds adds to the plans what only the publishers' peers know, such as an origin that has refused one.
func (d *decider) noteNeeds(needs []moveNeed) {
	d.mu.Lock()
	defer d.mu.Unlock()

	for _, need := range needs {
		if need.Replaces != "" {
			d.drainPlanLocked(need.Replaces).needs[need.Generation] = need
		}
	}
}

// plannedTarget returns the origin that replaces an evacuating one, or false if the stream stays for now.
// All requests within moveInterval share a plan, which bounds the work for a large cluster.
func (d *decider) plannedTarget(s *fsm.State, from lb.Origin, need moveNeed) (lb.Origin, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	plan := d.drainPlanLocked(from.ID)
	if plan.outdated || time.Since(plan.madeAt) >= moveInterval {
		d.replanLocked(s, from, plan)
	}

	to, known := s.Origin(plan.targets[need.Generation])
	return to, known && len(to.Endpoints.Of(need.Protocol)) > 0
}

func (d *decider) replanLocked(s *fsm.State, from lb.Origin, plan *drainPlan) {
	f := d.fleetLocked(s)
	f.Earlier = plan.moves
	for _, p := range plan.placements(s, from.ID) {
		stream := d.addStreamLocked(&f, &p)
		stream.Pullers, _ = d.pullers(s, lb.Want{Stream: p.Stream})
		if _, isReported := d.ledger.Publisher(p.Stream); !isReported {
			stream.Source = from.Endpoints.First()
		}
		if need, isAsked := plan.needs[p.Generation]; isAsked && from.Evacuating {
			stream.Source = need.Protocol
			stream.Avoid = need.Avoid
		}
		if to, isProposed := d.pendingMoves[p.Stream]; isProposed {
			stream.Origins = []lb.OriginID{to}
		}
	}

	plan.moves = rebalance.Drain(f, from.ID)
	plan.shifts = make([]lb.Shift, len(plan.moves))
	plan.targets = make(map[uint64]lb.OriginID, len(plan.moves))
	for i, m := range plan.moves {
		plan.shifts[i] = lb.Shift{Stream: f.Streams[i].Name, To: m.To, Reason: m.Reason}
		plan.targets[m.Generation] = m.To
	}
	plan.madeAt = time.Now()
	plan.outdated = false
}

// placements returns the first [lb.MaxMoves] streams of an origin and all that wait for a move, by name.
// It forgets the requests for streams that have left.
func (plan *drainPlan) placements(s *fsm.State, from lb.OriginID) []lb.Placement {
	page, _ := s.List(lb.ListQuery{Origin: from, Count: lb.MaxMoves})
	all := slices.Collect(page)
	for generation, need := range plan.needs {
		p, _ := s.Placement(need.Stream)
		if p.Generation == generation && p.StateOn(from) == lb.Live {
			all = append(all, p)
		} else {
			delete(plan.needs, generation)
		}
	}

	slices.SortFunc(all, func(a, b lb.Placement) int { return a.Stream.Compare(b.Stream) })
	return slices.CompactFunc(all, func(a, b lb.Placement) bool { return a.Stream == b.Stream })
}

// outdatePlans follows a change of an origin.
func (d *decider) outdatePlans() {
	d.mu.Lock()
	defer d.mu.Unlock()

	maps.DeleteFunc(d.drains, func(_ lb.OriginID, plan *drainPlan) bool { return time.Since(plan.madeAt) > planTTL })
	for _, plan := range d.drains {
		plan.outdated = true
	}
}
