package replicated

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/load"
	"srsx/lb/suspect"
)

// decider chooses origins and enforces the limits. It adds what the state lacks:
// reported loads, and commands that are proposed but not yet applied. Without the
// latter a burst would all go to one origin, or overshoot a limit.
type decider struct {
	policy func() *fsm.Policy
	limits func() *lb.Limits
	kindOf func(lb.Origin) lb.Kind // see [lb.Meters]
	clock  logClock

	suspects *suspect.Register
	sources  lb.Sources // may be nil

	mu             sync.Mutex
	loads          map[lb.OriginID]*lb.Load
	ledger         *load.Ledger
	idle           tally[lb.Stream, lb.OriginID]
	dropped        droppedPlacements
	seats          seatBook
	pending        tally[feed, lb.OriginID] // origins that were chosen for streams
	pendingStreams tally[lb.Stream, string] // new ones, by vhost
	pendingOrigins map[lb.OriginID]bool
	pendingMoves   map[lb.Stream]lb.OriginID // of drains, with their targets
	drains         map[lb.OriginID]*drainPlan
}

func newDecider(policy func() *fsm.Policy, limits func() *lb.Limits) *decider {
	d := &decider{
		policy: policy, limits: limits, ledger: load.NewLedger(), seats: newSeatBook(), suspects: suspect.NewRegister(policy),
		kindOf: func(lb.Origin) lb.Kind { return lb.Kind{} }, drains: make(map[lb.OriginID]*drainPlan),
		idle: newTally[lb.Stream, lb.OriginID](), dropped: make(droppedPlacements),
		loads: make(map[lb.OriginID]*lb.Load),
	}

	d.resetPending()
	return d
}

func (d *decider) resetPending() {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.pending = newTally[feed, lb.OriginID]()
	d.pendingStreams = newTally[lb.Stream, string]()
	d.pendingMoves = make(map[lb.Stream]lb.OriginID)
	d.pendingOrigins = make(map[lb.OriginID]bool)
}

// choose returns the command that places or holds a stream. Call finish afterwards.
// Errors match fsm.ErrNoCandidate, fsm.ErrFull or lb.ErrNoOrigin.
func (d *decider) choose(s *fsm.State, w lb.Want, holder fsm.Holder) (fsm.Place, error) {
	place := fsm.Place{Stream: w.Stream, Holder: holder, Publish: w.Publish}
	p, placed := s.Placement(w.Stream)
	if placed {
		if o, _ := s.Origin(p.Origin); o.State != lb.Down {
			return place, checkProtocol(&o, w.Protocol)
		}
	}

	d.mu.Lock()
	defer d.mu.Unlock()

	q := d.queryLocked(s, w, holder.Peer)
	q.Avoid = slices.Concat(w.Avoid, d.unsuitedLocked(s, &p), d.idlePullers(s, w))
	chosen, err := d.chooseApart(s, q)
	if err != nil && len(q.Avoid) > len(w.Avoid) {
		q.Avoid = w.Avoid
		chosen, err = d.chooseApart(s, q)
	}

	if err == nil {
		err = d.checkRoomKnownLocked(s, chosen.Origin, p.Origin)
	}

	if err == nil && !placed {
		err = d.admitStreamLocked(s, w.Stream)
	}

	if err != nil {
		return place, err
	}

	place.Origin = chosen.Origin
	place.Incarnation = chosen.Incarnation
	d.reserveLocked(w.Stream, place.Origin)
	return place, nil
}

// chooseCopy chooses the target of an AddCopy. Call finish with that command afterwards.
func (d *decider) chooseCopy(s *fsm.State, w lb.Want, peer string) (fsm.Candidate, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	p, _ := s.Placement(w.Stream)
	w.Avoid = slices.Concat(w.Avoid, d.unsuitedLocked(s, &p))

	chosen, err := d.policy().ChooseCopy(s, d.queryLocked(s, w, peer))
	if err == nil {
		d.reserveLocked(w.Stream, chosen.Origin)
	}
	return chosen, err
}

// unsuitedLocked returns the origins to which the clients of a placement may be unable to follow. The
// placement may be zero.
func (d *decider) unsuitedLocked(s *fsm.State, p *lb.Placement) (unsuited []lb.OriginID) {
	needs := d.ledger.Needs(p.Stream)
	if !needs.NeedsKind {
		return nil
	}

	from, _ := s.Origin(p.Origin)
	kind := d.kindOf(from)
	for _, o := range s.Origins() {
		if d.kindOf(o) != kind || !o.Endpoints.Serves(needs.Plays) {
			unsuited = append(unsuited, o.ID)
		}
	}
	return unsuited
}

// reserveMove counts a move of a drain from now on. Call finish with its command afterwards.
func (d *decider) reserveMove(stream lb.Stream, to lb.OriginID) {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.pendingMoves[stream] = to
	d.reserveLocked(stream, to)
}

func checkProtocol(o *lb.Origin, p lb.Protocol) error {
	if len(o.Endpoints.Of(p)) > 0 {
		return nil
	}

	return fmt.Errorf("%w: the stream is on %s, which does not serve %s", lb.ErrNoOrigin, o.ID, p)
}

// queryLocked returns a query that is valid while d.mu stays held. peer is the one that asks.
func (d *decider) queryLocked(s *fsm.State, w lb.Want, peer string) fsm.Query {
	pullers, _ := d.pullers(s, w)

	loadOf := func(id lb.OriginID) fsm.Load {
		known := d.loadLocked(id)
		if d.dropped.at(id)[w.Stream] {
			known.Seats-- // that room was kept for it
		}

		return known
	}

	return fsm.Query{
		Stream: w.Stream, Protocol: w.Protocol, Avoid: w.Avoid, Barred: d.suspects.Barred(s, w.Stream), Now: d.clock.now(),
		Load: loadOf, Scale: d.ledger.Scale(), Running: d.ledger.Running, RoundTrips: d.roundTripsLocked(w, peer), Pullers: pullers,
	}
}

// roundTripsLocked keeps a stream near its publisher, also when a player's peer is the first to ask after a failure.
func (d *decider) roundTripsLocked(w lb.Want, peer string) map[lb.OriginID]time.Duration {
	if publisher, known := d.ledger.Publisher(w.Stream); known && !w.Publish {
		peer = publisher
	}

	return d.ledger.RoundTrips(peer)
}

// firstHolder stands in for the peer that asks, when the leader moves a stream by itself.
func firstHolder(p *lb.Placement) string {
	if len(p.Holders) == 0 {
		return ""
	}

	return p.Holders[0].Peer
}

func (d *decider) loadLocked(id lb.OriginID) fsm.Load {
	known := d.ledger.Of(id)
	known.Pending = d.pending.sizes[id] + d.seats.kept[id].streams
	known.Seats = d.seats.taken(id) + len(d.dropped.at(id))
	known.Idle = d.idle.sizes[id] + d.seats.kept[id].streams // their connections are among the kept seats
	return known
}

func (d *decider) reserveLocked(stream lb.Stream, id lb.OriginID) {
	d.pending.put(feed{stream, id}, id)
	d.dropped.remove(stream, id)
	d.suspects.Expect(stream, id)
	d.ledger.Reserve(stream, id)
}

func (d *decider) releaseLocked(stream lb.Stream, id lb.OriginID) {
	d.pending.remove(feed{stream, id})

	if d.pendingMoves[stream] == id {
		delete(d.pendingMoves, stream)
	}

	d.ledger.Release(stream, id)
}

func (d *decider) restore(s *fsm.State) {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.restoreIdleLocked(s)
	d.ledger.Restore(s, d.clock.now())
}

// finish records that proposed commands were applied or have failed.
func (d *decider) finish(commands ...fsm.Command) {
	d.mu.Lock()
	defer d.mu.Unlock()

	for _, c := range commands {
		switch c := c.(type) {
		case fsm.Place:
			d.pendingStreams.remove(c.Stream)
			d.releaseLocked(c.Stream, c.Origin)
		case fsm.AddCopy:
			d.releaseLocked(c.Stream, c.To)
		case fsm.Move:
			d.releaseLocked(c.Stream, c.To)
		case fsm.PutOrigin:
			delete(d.pendingOrigins, c.Origin.ID)
		}
	}
}

// observe runs with each applied change, so that no stream or origin counts against
// a limit both as pending and in the state.
func (d *decider) observe(s *fsm.State, change fsm.Change) {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.dropped.observe(change)
	d.observeIdleLocked(s, change)
	d.ledger.Observe(s, change, d.clock.now())
	switch change.Kind {
	case fsm.Placed, fsm.Replaced, fsm.Moved:
		d.pendingStreams.remove(change.Stream)
		d.releaseLocked(change.Stream, change.Origin)
	case fsm.OriginCameUp:
		delete(d.pendingOrigins, change.Origin)
	case fsm.OriginRemoved:
		delete(d.loads, change.Origin)
	default:
	}
}

func (d *decider) setLoad(id lb.OriginID, reported *lb.Load) {
	d.mu.Lock()
	defer d.mu.Unlock()

	if reported != nil {
		d.loads[id] = reported
		d.ledger.RecordOrigin(id, *reported, d.clock.now())
	}
}

func (d *decider) load(id lb.OriginID) *lb.Load {
	d.mu.Lock()
	defer d.mu.Unlock()

	return d.loads[id]
}

func (d *decider) explain(node Node, r explainRequest) (e lb.Explanation) {
	w := r.Want
	node.View(func(s *fsm.State) {
		d.mu.Lock()
		defer d.mu.Unlock()

		decision := d.policy().Explain(s, d.queryLocked(s, w, r.Peer))
		e = lb.Explanation{Stream: w.Stream, Rule: decision.Rule, Pool: decision.Pool}
		if p, ok := s.Placement(w.Stream); ok {
			e.Placed = &p
		}

		for _, c := range decision.Candidates {
			if c.Chosen && r.Reserve {
				d.reserveLocked(w.Stream, c.Origin)
				time.AfterFunc(requestTimeout, func() { d.finish(fsm.Move{Stream: w.Stream, To: c.Origin}) }) // if it never moves
			}

			e.Candidates = append(e.Candidates, lb.Candidate{
				Origin: c.Origin, Score: c.Score, Reason: c.Reason, Chosen: c.Chosen,
				Full: c.Drawback&fsm.Full != 0, Far: c.Drawback&fsm.Far != 0, Busy: c.Drawback&fsm.Busy != 0,
				Fullness: c.Fullness, Tightest: string(c.Tightest), RoundTripMS: c.RoundTrip.Milliseconds(),
			})
		}
	})

	return e
}

func decrement[K comparable](counts map[K]int, key K) {
	counts[key]--
	if counts[key] <= 0 {
		delete(counts, key)
	}
}
