package replicated

import (
	"context"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/rebalance"
)

// relieve starts a rebalance of the origins that are about to turn players away, and reports whether it has moves.
func (r *rebalancer) relieve(ctx context.Context) bool {
	if time.Since(r.lastRelief) < lookInterval {
		return false
	}

	r.lastRelief = time.Now()
	full := r.nearlyFull()
	if len(full) == 0 {
		return false
	}

	f := r.fleet()
	onTrial := r.decider.suspects.OnTrial()
	for _, id := range onTrial {
		f.Closed[id] = true
	}

	for i := range f.Streams {
		s := &f.Streams[i]
		if _, isOnTrial := onTrial[s.Name]; isOnTrial || !full[s.Origins[0]] {
			s.Obstacle = skipResting
		}
	}

	progress := lb.Rebalance{Automatic: true}
	plan := rebalance.Plan(f, automaticRound*paceOf(progress, len(f.Origins)))
	if len(plan.Moves) == 0 {
		return false
	}

	r.begin(ctx, plan, progress)

	return true
}

// nearlyFull returns the origins that have used nine tenths of the room under a stated limit.
func (r *rebalancer) nearlyFull() map[lb.OriginID]bool {
	d := r.decider
	full := make(map[lb.OriginID]bool)

	r.node.View(func(s *fsm.State) {
		d.mu.Lock()
		defer d.mu.Unlock()

		for o := range s.EachOrigin() {
			if o.State == lb.Up && d.roomLocked(s, o) <= (s.StreamsOn(o.ID)+d.seats.byOrigin[o.ID])/9 {
				full[o.ID] = true
			}
		}
	})

	return full
}

// mustWaitLocked reports whether earlier moves to the same origin may need the room of a move. Their players take
// their seats only after the next key frame.
func (r *rebalancer) mustWaitLocked(stream lb.Stream, to *lb.Origin) bool {
	var earlier []lb.Stream
	for _, t := range r.moving {
		if t.To == to.ID {
			earlier = append(earlier, t.stream)
		}
	}

	return len(earlier) > 0 && !r.fits(stream, to, earlier...)
}

// fits reports whether an origin may take a stream with its players, beside others that are on their way. The plan
// has checked the pool.
func (r *rebalancer) fits(stream lb.Stream, o *lb.Origin, others ...lb.Stream) (fits bool) {
	d := r.decider

	r.node.View(func(s *fsm.State) {
		d.mu.Lock()
		defer d.mu.Unlock()

		needs := d.ledger.Needs(stream)
		q := d.queryLocked(s, lb.Want{Stream: stream, Protocol: needs.Source}, "")
		q.Seats = needs.Seats
		for _, other := range others {
			q.Seats += 1 + d.ledger.Needs(other).Seats // with its publisher
		}

		gauge := d.policy().Gauge(o, s.StreamsOn(o.ID), d.loadLocked(o.ID), q.Scale)
		fits = q.Exclusion(o, &gauge, "") == ""
	})

	return fits
}
