// Package rebalance plans the moves of running streams: [Drain] empties an origin, and [Plan] evens out a
// fleet. It does no I/O and has no clock, so the same fleet gives the same plan. The leader in lb/replicated
// carries the plan out.
//
// To even out a fleet, streams that may use the same origins form a group. Each is planned in four steps:
//
//  1. Streams on an origin outside the group, such as one in another region, come back.
//  2. An origin that runs out of a resource gives streams to those that have more of it.
//  3. An origin far above the mean gives away its largest streams that fit elsewhere.
//  4. An origin far below the mean takes the largest streams that others can spare.
//
// No stream moves twice in a plan. An origin is treated when it is 12 % off the mean, and then brought
// within 6 %. So a fleet that has been rebalanced needs a real change before the next move.
package rebalance

import (
	"cmp"
	"math"
	"slices"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/load"
)

// Fleet is what a plan starts from.
type Fleet struct {
	Policy  *fsm.Policy
	Scale   fsm.Scale
	Origins []load.Origin // ordered by id
	Streams []Stream
	// Closed has the origins that must not get a stream.
	Closed map[lb.OriginID]bool
	// Kinds names the product of each origin.
	Kinds map[lb.OriginID]lb.Kind
	// Confirm is asked before an origin that is off the mean or short of a resource is treated. It may be nil.
	Confirm func(lb.OriginID) bool
	// RoundTrips has those from each publisher's peer to the origins.
	RoundTrips map[string]map[lb.OriginID]time.Duration
	// Earlier has the moves of the last plan for the same purpose. Measured loads never stand still, so
	// they are kept unless a fresh plan has a clearly different result.
	Earlier []lb.PlannedMove
}

// Stream is a placement with its load.
type Stream struct {
	load.Needs

	Name       lb.Stream
	Generation uint64
	Origins    []lb.OriginID // at least one; a move that has started counts as complete
	Usage      fsm.Usage     // on each of them
	Peer       string        // of the publisher
	Avoid      []lb.OriginID // have failed to take it
	Pullers    []lb.OriginID // see fsm.Query
	Obstacle   string        // why it must stay; empty: it may move
}

// origin is an origin that is up, with the moves so far.
type origin struct {
	load.Origin

	closed    bool
	kind      lb.Kind
	protocols lb.Protocols
	level     float64   // demand per weight
	fullness  float64   // see [fsm.Gauge.Fullness]
	sizes     []float64 // of all its streams, ascending
}

// item is a stream on one of its origins.
type item struct {
	*Stream

	on   *origin
	size float64 // see [fsm.Scale.Demand]
}

type move struct {
	item

	to     *origin
	reason string
}

type planner struct {
	origins  []*origin
	moves    []move
	maxMoves int
	confirm  func(lb.OriginID) bool
	moved    map[*Stream]bool
	// trials is how many more exchanges may be tried. It bounds the time for a fleet that cannot be even.
	trials int
}

func newPlanner(f *Fleet, maxMoves int) *planner {
	p := &planner{maxMoves: maxMoves, moved: make(map[*Stream]bool), trials: 2000, confirm: f.Confirm}
	for _, known := range f.Origins {
		if known.State == lb.Up {
			p.origins = append(p.origins, f.origin(known))
		}
	}
	return p
}

func (f *Fleet) origin(known load.Origin) *origin {
	o := &origin{Origin: known, closed: f.Closed[known.ID], kind: f.Kinds[known.ID], protocols: known.Endpoints.Protocols()}
	o.shift(0, fsm.Usage{})
	return o
}

// Plan returns up to maxMoves moves that even out the fleet.
func Plan(f Fleet, maxMoves int) lb.RebalancePlan {
	fresh := newPlanner(&f, maxMoves)
	fresh.evenOut(fresh.groups(&f))
	if len(f.Earlier) == 0 || len(fresh.moves) == 0 {
		return fresh.describe(&f)
	}

	kept := newPlanner(&f, maxMoves)
	groups := kept.groups(&f)
	if kept.repeat(groups, f.Earlier) && kept.resembles(fresh) {
		kept.evenOut(groups)
		return kept.describe(&f)
	}
	return fresh.describe(&f)
}

// evenOut takes several rounds, because groups may share origins, and one step may make room for another.
func (p *planner) evenOut(groups []*group) {
	const maxRounds = 4
	for range maxRounds {
		before := len(p.moves)
		for _, g := range groups {
			g.even()
		}
		if len(p.moves) == before {
			return
		}
	}
}

func (p *planner) describe(f *Fleet) lb.RebalancePlan {
	plan := lb.RebalancePlan{Moves: []lb.PlannedMove{}, Origins: []lb.PlannedLoad{}, Staying: make(map[string]int), Truncated: p.isFull()}
	for _, s := range f.Streams {
		if s.Obstacle != "" {
			plan.Staying[s.Obstacle]++
		}
	}
	plan.Unmeasured = plan.Staying[load.Unmeasured]

	for i, o := range newPlanner(f, 0).origins {
		after := p.origins[i]
		plan.Origins = append(plan.Origins, lb.PlannedLoad{
			ID: o.ID, Name: o.Name(), Weight: o.Weight,
			Streams: o.Streams, Load: round(o.Demand()), StreamsAfter: after.Streams, LoadAfter: round(after.Demand()),
		})
	}

	for _, m := range p.moves {
		plan.Moves = append(plan.Moves, m.planned(m.to.ID, m.reason))
	}
	return plan
}

func (it item) planned(to lb.OriginID, reason string) lb.PlannedMove {
	return lb.PlannedMove{Stream: it.Name.String(), Generation: it.Generation, From: it.on.ID, To: to, Load: round(it.size), Reason: reason}
}

func (p *planner) isFull() bool { return len(p.moves) >= p.maxMoves }

func (p *planner) mayTreat(o *origin) bool { return p.confirm == nil || p.confirm(o.ID) }

func (o *origin) shift(streams int, usage fsm.Usage) {
	o.Shift(streams, usage.Times(float64(streams)))
	o.level = o.Demand() / o.weight()
	o.fullness, _ = o.Fullness()
}

func (o *origin) weight() float64 { return float64(max(o.Weight, 1)) }

func (o *origin) largest() float64 {
	if len(o.sizes) == 0 {
		return 0
	}
	return o.sizes[len(o.sizes)-1]
}

// fullnessWith returns how full the origin would be with a further stream.
func (o *origin) fullnessWith(usage fsm.Usage) float64 {
	g := o.Gauge
	g.Shift(1, usage)
	fullness, _ := g.Fullness()
	return fullness
}

// accepts reports whether all clients of another origin could use this one, and it has room by max_streams.
func (o *origin) accepts(from *origin) bool {
	atCap := o.MaxStreams > 0 && o.Streams >= int(o.MaxStreams)
	return o != from && !o.closed && !atCap && o.serves(from.protocols)
}

func (o *origin) serves(wanted lb.Protocols) bool { return wanted&^o.protocols == 0 }

// suits reports whether the clients that a stream has now are sure to follow it to an origin.
func (it item) suits(to *origin) bool {
	servesPlayers := !it.NeedsKind || it.on.kind == to.kind
	return servesPlayers && !slices.Contains(it.Origins, to.ID)
}

// transfer moves the load of a stream.
func transfer(it item, from, to *origin) {
	from.shift(-1, it.Usage)
	i, _ := slices.BinarySearch(from.sizes, it.size)
	from.sizes = slices.Delete(from.sizes, i, i+1)
	to.shift(1, it.Usage)
	i, _ = slices.BinarySearch(to.sizes, it.size)
	to.sizes = slices.Insert(to.sizes, i, it.size)
}

func byLevel(a, b *origin) int { return cmp.Compare(a.level, b.level) }

func round(x float64) float64 { return math.Round(x*10) / 10 }
