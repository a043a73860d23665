package rebalance

import (
	"cmp"
	"slices"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/load"
)

// Drain returns one move for each of f.Streams, in their order, which takes it off an origin of the fleet.
// A stream that has to stay gets a reason and no target. One that is leaving already keeps its target.
func Drain(f Fleet, from lb.OriginID) []lb.PlannedMove {
	fresh := newDrain(&f, from, nil)
	moves := fresh.plan()
	if len(f.Earlier) == 0 {
		return moves
	}

	kept := newDrain(&f, from, f.Earlier)
	keptMoves := kept.plan()
	if kept.resembles(fresh.planner) {
		return keptMoves
	}
	return moves
}

// drain is a planner for the streams of one origin.
type drain struct {
	*planner

	fleet   *Fleet
	from    *origin
	earlier map[uint64]lb.OriginID // targets by generation

	// Buffers, which each stream reuses.
	takers  []*origin
	options []fsm.Option
}

func newDrain(f *Fleet, from lb.OriginID, earlier []lb.PlannedMove) *drain {
	d := &drain{planner: newPlanner(f, len(f.Streams)), fleet: f, earlier: make(map[uint64]lb.OriginID, len(earlier))}
	d.origins = slices.DeleteFunc(d.origins, func(o *origin) bool { return o.ID == from })

	i := slices.IndexFunc(f.Origins, func(o load.Origin) bool { return o.ID == from })
	d.from = f.origin(f.Origins[i])
	d.from.State = lb.Draining

	for _, m := range earlier {
		d.earlier[m.Generation] = m.To
	}
	return d
}

// plan first places the streams that have an earlier target, and then the largest. The small ones fill the
// gaps, so the origins end up even.
func (d *drain) plan() []lb.PlannedMove {
	streams := d.fleet.Streams
	items := make([]item, len(streams))
	var known, others []int
	for i := range streams {
		items[i] = item{&streams[i], d.from, d.fleet.Scale.Demand(streams[i].Usage)}
		d.seatLeaving(items[i])

		if d.earlier[streams[i].Generation] != "" {
			known = append(known, i)
		} else {
			others = append(others, i)
		}
	}

	moves := make([]lb.PlannedMove, len(items))
	for _, order := range [][]int{known, others} {
		slices.SortStableFunc(order, func(a, b int) int { return bySize(items[b], items[a]) })
		for _, i := range order {
			moves[i] = items[i].planned(d.place(items[i]))
		}
	}
	return moves
}

// seats returns the players of a stream that would connect to its next origin.
func (it item) seats() int { return it.Seats / len(it.Origins) }

// seatLeaving keeps room for the players of a stream whose move has begun. They may not have their seats yet.
func (d *drain) seatLeaving(it item) {
	if slices.Contains(it.Origins, d.from.ID) {
		return
	}

	for _, o := range d.origins {
		if slices.Contains(it.Origins, o.ID) {
			o.Seat(it.seats())
		}
	}
}

// place books a stream on its next origin, or says why there is none. The last choice is a copy that it has.
func (d *drain) place(it item) (to lb.OriginID, reason string) {
	if it.Obstacle == load.Found {
		return "", fsm.ErrFound.Error()
	}
	if !slices.Contains(it.Origins, d.from.ID) {
		return it.Origins[0], ""
	}

	rule := d.fleet.Policy.RuleOf(it.Name)
	if best := d.choose(it, rule); best != nil {
		best.shift(1, it.Usage)
		best.Seat(it.seats())
		return best.ID, ""
	}

	var refusals fsm.Decision
	for _, known := range d.fleet.Origins {
		o := d.current(known)
		hasCopy := o != d.from && slices.Contains(it.Origins, o.ID)
		if hasCopy && !o.Evacuating && !d.spares(it, o) {
			return o.ID, ""
		}
		refusals.Candidates = append(refusals.Candidates, fsm.Candidate{Name: o.Name(), Reason: d.exclusion(it, o, rule)})
	}
	_, err := refusals.Chosen()
	return "", err.Error()
}

// current returns an origin with the moves so far.
func (d *drain) current(known load.Origin) *origin {
	if known.ID == d.from.ID {
		return d.from
	}

	i, isUp := slices.BinarySearchFunc(d.origins, known.ID, func(o *origin, id lb.OriginID) int { return cmp.Compare(o.ID, id) })
	if isUp {
		return d.origins[i]
	}
	return d.fleet.origin(known)
}

// choose returns the best origin that does not have a stream yet, or nil.
func (d *drain) choose(it item, rule fsm.Rule) *origin {
	d.takers = d.takers[:0]
	for _, o := range d.origins {
		if !slices.Contains(it.Origins, o.ID) && d.exclusion(it, o, rule) == "" {
			d.takers = append(d.takers, o)
		}
	}
	if len(d.takers) == 0 {
		return nil
	}

	d.prefer(func(o *origin) bool { return !slices.Contains(it.Avoid, o.ID) })
	d.prefer(it.keepsPlayers)
	d.prefer(it.suits)
	d.prefer(func(o *origin) bool { return o.accepts(d.from) })
	d.prefer(func(o *origin) bool { return slices.Contains(o.Labels, rule.Pool) })

	earlier := d.earlier[it.Generation]
	roundTrips := d.fleet.RoundTrips[it.Peer]
	d.options = d.options[:0]
	for _, o := range d.takers {
		option := fsm.Option{Origin: &o.Origin.Origin, Fullness: o.fullness, RoundTrip: roundTrips[o.ID]}
		if o.ID != earlier { // which keeps the best score, so that only a drawback replaces it
			option.Score = (o.Demand() + it.size) / o.weight()
		}
		d.options = append(d.options, option)
	}
	return d.takers[fsm.BestOption(it.Name, d.options)]
}

// prefer narrows the takers to those that pass a test, unless none does.
func (d *drain) prefer(passes func(*origin) bool) {
	if slices.ContainsFunc(d.takers, passes) {
		d.takers = slices.DeleteFunc(d.takers, func(o *origin) bool { return !passes(o) })
	}
}

// exclusion says why an origin may not take a stream, or returns "".
func (d *drain) exclusion(it item, to *origin, rule fsm.Rule) string {
	pool := rule.Pool
	if rule.Backup != "" && slices.Contains(to.Labels, rule.Backup) {
		pool = rule.Backup
	}

	q := fsm.Query{Protocol: it.Source, Pullers: it.Pullers, Seats: it.seats()}
	reason := q.Exclusion(&to.Origin.Origin, &to.Gauge, pool)
	if reason == "" && d.spares(it, to) {
		return "a player could not follow there"
	}
	return reason
}

// spares reports whether a move has to wait, because a drain with a deadline cuts no client before it.
func (d *drain) spares(it item, to *origin) bool {
	return d.from.HasDeadline() && !it.keepsPlayers(to)
}

// keepsPlayers is false if a move would probably cut a player. It asks for less than [item.suits].
func (it item) keepsPlayers(to *origin) bool {
	cutsHLS := it.PlaysHLS && it.on.kind.FragmentedHLS != to.kind.FragmentedHLS
	cutsOthers := it.BoundToKind && it.on.kind.Product != to.kind.Product
	return to.serves(it.Plays) && !cutsHLS && !cutsOthers
}
