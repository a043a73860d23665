package assign

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"srsx/lb/group"
)

// Planner is the leader's view of the peers during one term. It is not safe for concurrent use.
type Planner struct {
	timing Timing
	peers  *group.Reports[*peer]

	planned time.Time // the last call of Plan
	moved   time.Time // the last planned move

	waiting map[string]time.Time // when a channel without an assignment was first offered
	placed  map[string]time.Time // when this leader last gave a channel to a peer
	removed map[string]time.Time // when a peer's configuration has just lost a channel
	loops   map[string][]string  // of the channels that the last plan has refused
	phases  map[string]phase     // of the channels with deaths
}

type peer struct {
	Report

	steady  time.Time // since then it has reported without a gap, with the same offers
	settled time.Time // since then no channel on demand has started or stopped there
}

// NewPlanner returns the planner of a peer that has just become the leader.
func NewPlanner(timing Timing, now time.Time) *Planner {
	return &Planner{
		timing: timing, peers: group.NewReports[*peer](now), planned: now,
		waiting: make(map[string]time.Time), placed: make(map[string]time.Time), removed: make(map[string]time.Time),
	}
}

// Hear records a report. It returns false if the peer must repeat it with its offers.
func (p *Planner) Hear(r Report, now time.Time) bool {
	before := p.peers.Of(r.Peer)
	hasSameOffers := before != nil && before.Digest == r.Digest
	if hasSameOffers {
		r.Offers = before.Offers
	}
	if r.Offers == nil {
		return false
	}
	next := &peer{Report: r, steady: now, settled: now}
	if hasSameOffers && !before.Leaving && p.isPresent(before, now) {
		next.steady = before.steady
	}
	if before != nil && slices.Equal(before.Running, r.Running) {
		next.settled = before.settled
	}

	if before != nil && !hasSameOffers {
		p.noteRemovals(before, next, now)
	}

	p.peers.Hear(r.Peer, next, now.Add(r.Next))
	return true
}

func (p *Planner) noteRemovals(before, after *peer, now time.Time) {
	for stream := range before.Offers {
		if !after.has(stream) {
			p.removed[stream] = now
		}
	}
}

// Loops returns the channels that get no peer because they would close a loop, each with that loop. The
// files of several peers can form one although each is valid. Do not change the result.
func (p *Planner) Loops() map[string][]string { return p.loops }

func (p *Planner) isPresent(candidate *peer, now time.Time) bool {
	return p.peers.IsCurrent(candidate.Peer, now, p.timing.Silence)
}

// Plan returns the changes that the assignments need now, in a fixed order. It repeats a change until
// current has it. members is the number of live peers, with or without channels.
//
// Call it several times within [Timing.Silence], and only while the log is reachable. After a longer
// pause, the planner assumes that the leader itself could not hear.
func (p *Planner) Plan(current map[string]Assignment, members int, now time.Time) []Change {
	if now.Sub(p.planned) > p.timing.Silence/2 {
		p.peers.Resume(now)
	}
	p.planned = now
	p.peers.Forget(now, p.timing.Forget)
	maps.DeleteFunc(p.placed, func(_ string, at time.Time) bool { return now.Sub(at) >= p.timing.Steady })
	maps.DeleteFunc(p.removed, func(_ string, at time.Time) bool { return now.Sub(at) >= p.timing.Silence+p.timing.Steady })
	p.notePhases(current, now)

	r := p.newRound(current, now)
	for _, stream := range slices.Sorted(maps.Keys(current)) {
		r.review(stream)
	}
	r.placeNew(members)
	if len(r.changes) == 0 {
		r.balance()
	}
	return r.changes
}

// round is one call of [Planner.Plan].
type round struct {
	*Planner

	now     time.Time
	current map[string]Assignment
	present []*peer // that may get channels, by name
	changes []Change

	// Channels by node ID, with the changes so far. An idle channel is no load. But any channel on demand may
	// get viewers, so the idle ones go where they even out the shares.
	load   map[string]int
	shares map[string]int  // those on demand
	idle   map[string]bool // by stream
}

func (p *Planner) newRound(current map[string]Assignment, now time.Time) *round {
	r := &round{Planner: p, now: now, current: current, load: make(map[string]int), shares: make(map[string]int), idle: make(map[string]bool)}
	for _, candidate := range p.peers.All() {
		if p.isPresent(candidate, now) && !candidate.Leaving {
			r.present = append(r.present, candidate)
		}
	}
	slices.SortFunc(r.present, func(a, b *peer) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Peer, b.Peer)) })
	for stream, a := range current {
		r.idle[stream] = p.isIdle(stream, a)
		r.count(stream, a, 1)
	}
	return r
}

// isIdle reports whether a channel on demand is known to run nowhere.
func (p *Planner) isIdle(stream string, a Assignment) bool {
	isChangingPeers := a.From != "" && !p.placed[stream].IsZero() && p.peers.Of(a.From).mayRun(stream)
	return a.OnDemand && !p.peers.Of(a.Peer).mayRun(stream) && !isChangingPeers
}

// mayRun takes a channel on demand. p is nil for a peer that has not reported.
func (p *peer) mayRun(stream string) bool {
	if p == nil || p.Running == nil {
		return true
	}

	_, runs := slices.BinarySearch(p.Running, stream)
	return runs
}

func (r *round) count(stream string, a Assignment, change int) {
	if a.OnDemand {
		r.shares[a.Peer] += change
	}
	if !r.idle[stream] {
		r.load[a.Peer] += change
	}
}

// excess returns how many more channels a has than b, of those that count for the place of a stream.
func (r *round) excess(stream string, a, b *peer) int {
	if r.idle[stream] {
		return r.shares[a.Peer] - r.shares[b.Peer]
	}
	return r.load[a.Peer] - r.load[b.Peer]
}

// review moves or deletes a channel whose peer cannot keep it.
func (r *round) review(stream string) {
	a := r.current[stream]
	silence := r.peers.Silence(a.Peer, r.now)
	if silence > r.timing.Silence {
		r.replaceLost(stream, silence)
		return
	}
	owner := r.peers.Of(a.Peer)
	if owner == nil { // it has yet to find this leader
		return
	}
	offer, isOffered := owner.Offers[stream]
	switch {
	case !isOffered:
		r.replaceWithdrawn(stream, owner)
	case owner.Leaving:
		r.relieve(stream, owner)
	case offer.OnDemand != a.OnDemand:
		a.OnDemand = offer.OnDemand
		r.changes = append(r.changes, Change{Stream: stream, Assignment: a})
	default:
		r.reviewDeaths(stream, owner)
	}
}

// relieve moves a channel from a peer that stops.
func (r *round) relieve(stream string, owner *peer) {
	next := r.best(stream)
	a := r.current[stream]

	switch {
	case next == nil && a.Process != 0: // its next start follows no crash
		a.Process = 0
		r.changes = append(r.changes, Change{Stream: stream, Assignment: a})
	case next == nil:
		return
	case r.idle[stream]: // there is nothing to hand over
		r.move(stream, next, Assignment{Reason: owner.Name + " stops"})
	case r.isMoveDue():
		r.moved = r.now
		r.move(stream, next, Assignment{From: owner.Peer, Reason: owner.Name + " stops"})
	}
}

func (r *round) isMoveDue() bool { return r.now.Sub(r.moved) >= r.timing.Pace }

// replaceLost handles a channel whose peer is silent. If no other peer has the channel, it waits for that
// peer, unless the others have just removed it: a dead peer cannot report the removal.
func (r *round) replaceLost(stream string, silence time.Duration) {
	next := r.best(stream)
	_, wasRemoved := r.removed[stream]

	switch {
	case next != nil:
		lost := r.current[stream]
		r.move(stream, next, Assignment{From: lost.Peer, Lost: true, Reason: lost.Name + " does not answer", Deaths: r.afterLoss(stream, silence)})
	case wasRemoved || silence > r.timing.Forget:
		r.changes = append(r.changes, Change{Stream: stream})
	}
}

// replaceWithdrawn handles a channel that its peer's configuration no longer has. It waits for the
// other peers, which usually lose the channel at the same time, or have yet to find this leader.
func (r *round) replaceWithdrawn(stream string, owner *peer) {
	if r.now.Sub(owner.steady) < r.timing.Gather {
		return
	}
	next := r.best(stream)
	switch {
	case next != nil:
		r.move(stream, next, Assignment{Reason: owner.Name + " no longer has the channel"})
	case r.peers.Listened(r.now) > r.timing.Silence:
		r.changes = append(r.changes, Change{Stream: stream})
	}
}

// placeNew assigns the channels that have no peer yet.
func (r *round) placeNew(members int) {
	offers := r.allOffers()
	maps.DeleteFunc(r.waiting, func(stream string, _ time.Time) bool {
		_, isOffered := offers[stream]
		_, isAssigned := r.current[stream]
		return isAssigned || !isOffered
	})
	for stream := range offers {
		_, isAssigned := r.current[stream]
		if !isAssigned && r.waiting[stream].IsZero() {
			r.waiting[stream] = r.now
		}
	}
	r.loops = make(map[string][]string)
	for _, stream := range slices.Sorted(maps.Keys(r.waiting)) {
		loop := FindLoop(stream, func(s string) []string { return offers[s].Reads })
		if loop != nil {
			r.loops[stream] = loop
			continue
		}
		hasWaited := r.now.Sub(r.waiting[stream]) >= r.timing.Gather
		if hasWaited || r.countOffers(stream) >= members {
			r.idle[stream] = offers[stream].OnDemand
			r.move(stream, r.best(stream), Assignment{Reason: "the channel is new"})
		}
	}
}

// allOffers returns the offers of the peers that may get channels. Most peers have the same ones.
func (r *round) allOffers() map[string]Offer {
	offers := make(map[string]Offer)
	seen := make(map[string]bool)
	for _, candidate := range r.present {
		if !seen[candidate.Digest] {
			seen[candidate.Digest] = true
			maps.Copy(offers, candidate.Offers)
		}
	}
	return offers
}

func (r *round) countOffers(stream string) (count int) {
	for _, candidate := range r.present {
		if candidate.has(stream) {
			count++
		}
	}
	return count
}

func (p *peer) has(stream string) bool {
	_, isOffered := p.Offers[stream]
	return isOffered
}

// best returns the peer with the fewest channels among those that can run one, or nil.
func (r *round) best(stream string) (best *peer) {
	for _, candidate := range r.present {
		if candidate.has(stream) && (best == nil || r.isBetter(stream, candidate, best)) {
			best = candidate
		}
	}
	return best
}

func (r *round) isBetter(stream string, a, b *peer) bool {
	if a.Reserve != b.Reserve {
		return b.Reserve
	}
	return r.excess(stream, a, b) < 0
}

// balance moves one channel to a peer that has at least two fewer, or from a reserve to another peer.
// Idle channels move all at once.
func (r *round) balance() {
	if !r.isMoveDue() || r.peers.Listened(r.now) < r.timing.Steady {
		return
	}
	streams := slices.SortedFunc(maps.Keys(r.current), func(a, b string) int {
		return cmp.Or(cmp.Compare(r.load[r.current[b].Peer], r.load[r.current[a].Peer]), cmp.Compare(a, b))
	})
	for _, stream := range streams {
		owner := r.peers.Of(r.current[stream].Peer)
		if !r.mayMove(stream, owner) {
			continue
		}
		next := r.best(stream)
		if next == nil || !r.evensOut(stream, owner, next) {
			continue
		}

		r.moved = r.now
		r.move(stream, next, Assignment{From: owner.Peer, Reason: owner.Name + " has more channels"})
		if !r.idle[stream] {
			return
		}
	}
}

// mayMove leaves the channels of a peer whose report is late. That peer may be lost, and the successor of
// a planned move would first wait for it.
func (r *round) mayMove(stream string, owner *peer) bool {
	if owner == nil || r.peers.Silence(owner.Peer, r.now) > 0 || !owner.has(stream) {
		return false
	}

	isOnProbation := len(r.current[stream].Deaths.List) > 0 // at a host that keeps failing, it would become a suspect
	return !owner.Offers[stream].HasOutputs && r.placed[stream].IsZero() && !isOnProbation
}

func (r *round) evensOut(stream string, from, to *peer) bool {
	viewersComeAndGo := r.now.Sub(to.settled) < r.timing.Steady || r.now.Sub(from.settled) < r.timing.Steady

	switch {
	case r.now.Sub(to.steady) < r.timing.Steady, r.now.Sub(from.steady) < r.timing.Steady:
		return false
	case from.Reserve != to.Reserve:
		return from.Reserve
	case viewersComeAndGo && !r.idle[stream]:
		return false
	default:
		return r.excess(stream, from, to) >= 2
	}
}

// move completes an assignment with its peer, and adds it to the changes.
func (r *round) move(stream string, to *peer, a Assignment) {
	a.Peer = to.Peer
	a.Name = to.Name
	a.Process = to.Process
	a.OnDemand = to.Offers[stream].OnDemand
	if !a.Lost {
		a.Deaths = r.current[stream].Deaths
	}

	r.count(stream, r.current[stream], -1)
	r.count(stream, a, 1)
	r.placed[stream] = r.now
	r.changes = append(r.changes, Change{Stream: stream, Assignment: a})
}
