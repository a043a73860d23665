package simulation

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/replicated"
	"srsx/proxy/session/sessions"
)

// checker verifies the invariants. It records each entry from the first peer that applies it and
// compares all later observations with that.
type checker struct {
	world *world

	mu         sync.Mutex // guards what follows
	index      uint64     // highest applied on any peer
	entries    map[uint64]applied
	made       map[key]*placement // including ended ones
	placed     map[lb.Stream]*placement
	down       map[lb.OriginID]bool
	leases     map[*lease]bool // open sessions
	violations []string        // violations
	counts     counts
}

// counts show how much a run exercised.
type counts struct{ entries, placements, sessions, refused, reads, promotions, displaced int }

func (c *counts) add(o counts) {
	c.entries += o.entries
	c.placements += o.placements
	c.sessions += o.sessions
	c.refused += o.refused
	c.reads += o.reads
	c.promotions += o.promotions
	c.displaced += o.displaced
}

// applied is the outcome of an entry on the first peer.
type applied struct {
	results []fsm.Result
	hash    uint64 // 0: not taken
}

type key struct {
	stream     lb.Stream
	generation uint64
}

// placement is a committed placement.
type placement struct {
	key
	index     uint64 // of the entry that made it
	origin    lb.OriginID
	primaries []lb.Incarnation // all that it has had
	from, to  time.Time        // to is zero while it exists
}

// lease is one session's hold at a peer.
type lease struct {
	lb.Lease
	at    *run
	since time.Time
	// mayLoseHold means that a fault may keep the peer from recording its hold before the placement expires.
	mayLoseHold bool
}

// settled reports whether the hold should be replicated by now.
func (l *lease) settled() bool { return l.at.host.alive() && time.Since(l.since) > staleness }

func newChecker(w *world) *checker {
	return &checker{
		world: w, entries: make(map[uint64]applied), made: make(map[key]*placement),
		placed: make(map[lb.Stream]*placement), down: make(map[lb.OriginID]bool), leases: make(map[*lease]bool),
	}
}

func (ck *checker) violated(format string, args ...any) {
	ck.mu.Lock()
	defer ck.mu.Unlock()
	ck.violatedLocked(format, args...)
}

func (ck *checker) violatedLocked(format string, args ...any) {
	what := fmt.Sprintf(format, args...)
	ck.violations = append(ck.violations, what)
	ck.world.logf("VIOLATION: %s", what)
}

// observer passes applied entries to a peer's balancer and to the checker.
type observer struct {
	*replicated.Balancer
	checker *checker
	peer    string
}

// hashEvery is how often whole states are compared. Results are compared for every entry.
const hashEvery = 16 // entries

func (w *observer) Applied(s *fsm.State, at time.Time, results []fsm.Result) {
	w.Balancer.Applied(s, at, results)
	seen := applied{results: slices.Clone(results)}
	for i, r := range results {
		seen.results[i].Changes = slices.Clone(r.Changes)
	}
	if s.Index()%hashEvery == 0 {
		seen.hash = s.Hash()
	}
	w.checker.compare(w.peer, s, seen)
}

func (w *observer) Restored(s *fsm.State) {
	w.Balancer.Restored(s)
	ck := w.checker
	ck.mu.Lock()
	defer ck.mu.Unlock()
	if first, ok := ck.entries[s.Index()]; ok && first.hash != 0 && first.hash != s.Hash() {
		ck.violatedLocked("%s restored entry %d to another state", w.peer, s.Index())
	}
}

// compare requires that an entry has the same outcome on all peers.
func (ck *checker) compare(peer string, s *fsm.State, seen applied) {
	ck.mu.Lock()
	defer ck.mu.Unlock()
	first, known := ck.entries[s.Index()]
	if known {
		if first.hash != seen.hash || !reflect.DeepEqual(first.results, seen.results) { //nolint:govet // errors of one binary, made by equal states
			ck.violatedLocked("%s applied entry %d differently from the first peer: %+v; want %+v", peer, s.Index(), seen, first)
		}
		return
	}
	if s.Index() <= ck.index {
		ck.violatedLocked("%s applied entry %d, which no peer had when %d was applied", peer, s.Index(), ck.index)
	}
	ck.index = s.Index()
	ck.entries[s.Index()] = seen
	ck.counts.entries++
	ck.checkCopies(s)
	for _, result := range seen.results {
		for _, change := range result.Changes {
			ck.follow(s, change)
		}
	}
}

// follow checks a change against the invariants.
func (ck *checker) follow(s *fsm.State, c fsm.Change) {
	ck.world.logf("%d: %s %s %s -> %s, generation %d: %s", s.Index(), kinds[c.Kind], c.Stream.Name, c.From, c.Origin, c.Generation, c.Reason)
	former := ck.placed[c.Stream]
	switch c.Kind {
	case fsm.Placed, fsm.Replaced, fsm.Moved:
		if (c.Kind == fsm.Placed && former != nil) || (c.Kind == fsm.Replaced && !ck.down[former.origin]) {
			ck.violatedLocked("entry %d places %s on %s, though it is on %s", s.Index(), c.Stream, c.Origin, former.origin)
		}
		ck.end(c.Stream)
		o, _ := s.Origin(c.Origin)
		p := &placement{key: key{c.Stream, c.Generation}, index: s.Index(), origin: c.Origin, primaries: []lb.Incarnation{o.Incarnation}, from: time.Now()}
		if other := ck.made[p.key]; other != nil {
			ck.violatedLocked("generation %d of %s is on %s and on %s", c.Generation, c.Stream, other.origin, c.Origin)
		}
		ck.made[p.key], ck.placed[c.Stream] = p, p
		ck.counts.placements++
	case fsm.Promoted:
		if former.origin != c.From || former.generation != c.Generation {
			ck.violatedLocked("entry %d promotes %+v; the stream has %+v", s.Index(), c, former)
		}
		o, _ := s.Origin(c.Origin)
		former.origin = c.Origin
		former.primaries = append(former.primaries, o.Incarnation)
		ck.counts.promotions++
	case fsm.Released:
		if former == nil || former.generation != c.Generation {
			ck.violatedLocked("entry %d releases generation %d of %s; it has %+v", s.Index(), c.Generation, c.Stream, former)
		}
		if c.Reason == "last session ended" {
			ck.checkHolders(c, nil)
		}
		ck.end(c.Stream)
	case fsm.Held:
		if p, _ := s.Placement(c.Stream); c.Reason == "peer lost" {
			ck.checkHolders(c, p.Holders)
		}
	case fsm.Forgotten:
		ck.end(c.Stream)
	case fsm.OriginWentDown:
		ck.down[c.Origin] = true
	case fsm.OriginCameUp, fsm.OriginRemoved:
		delete(ck.down, c.Origin)
	default:
	}
}

func (ck *checker) end(s lb.Stream) {
	if p := ck.placed[s]; p != nil {
		p.to = time.Now()
		delete(ck.placed, s)
	}
}

// checkHolders requires that a healthy cluster drops no hold that has a session.
func (ck *checker) checkHolders(c fsm.Change, left []fsm.Holder) {
	for l := range ck.leases {
		if ck.world.healthy() && l.Placement.Stream == c.Stream && l.Placement.Generation == c.Generation &&
			l.settled() && !slices.Contains(left, l.at.holder) {
			ck.violatedLocked("%s holds generation %d of %s no more, though a session is on it: %s", l.at.peer.id, c.Generation, c.Stream, c.Reason)
		}
	}
}

// audited is a balancer whose leases the checker verifies.
type audited struct {
	*replicated.Balancer
	checker *checker
	run     *run
}

// staleness is how far a connected peer may lag.
const staleness = time.Second

func (a *audited) Acquire(ctx context.Context, w lb.Want) (lb.Lease, error) {
	began := time.Now()
	l, err := a.Balancer.Acquire(ctx, w)
	if err != nil {
		a.checker.refused(a.run, w, began, err)
		return l, err
	}
	// The peer could see the risk and ask the leader, so no fault excuses it.
	avoidable := l.Origin.State == lb.Draining && len(l.Placement.Holders) == 0 && a.Decisive() == nil
	mayLoseHold := !avoidable && !a.checker.world.healthy()
	copies := 0
	ck := a.checker
	ck.mu.Lock()
	made := ck.made[key{w.Stream, l.Placement.Generation}]
	ck.mu.Unlock()
	if made != nil {
		copies = ck.world.group.copies(made.index)
	}
	ck.mu.Lock()
	defer ck.mu.Unlock()
	ck.counts.sessions++
	ck.leases[&lease{l, a.run, time.Now(), mayLoseHold}] = true
	ck.world.logf("%s: session on %s, generation %d, publish %v", a.run.peer.id, w.Stream.Name, l.Placement.Generation, w.Publish)
	switch {
	case made == nil:
		ck.violatedLocked("%s acquired generation %d of %s, which was never agreed", a.run.peer.id, l.Placement.Generation, w.Stream)
	case !slices.Contains(made.primaries, l.Origin.Incarnation) || l.Origin.ID != l.Placement.Origin:
		ck.violatedLocked("%s acquired %s on %s; want %s", a.run.peer.id, w.Stream, l.Origin.ID, made.origin)
	case copies <= len(ck.world.peers)/2:
		ck.violatedLocked("%s acquired %s of entry %d, which %d disks have", a.run.peer.id, w.Stream, made.index, copies)
	case !made.to.IsZero() && began.Sub(made.to) > staleness && ck.world.healthy():
		ck.violatedLocked("%s acquired generation %d of %s, %s after its end", a.run.peer.id, l.Placement.Generation, w.Stream, began.Sub(made.to))
	}
	return l, nil
}

// refused requires that a healthy cluster reaches a decision, even a refusal.
func (ck *checker) refused(at *run, w lb.Want, began time.Time, err error) {
	ck.mu.Lock()
	defer ck.mu.Unlock()
	ck.counts.refused++
	ck.world.logf("%s refused %s after %s: %v", at.peer.id, w.Stream.Name, time.Since(began), err)
	if ck.world.healthy() && errors.Is(err, lb.ErrUndecided) && !errors.Is(err, context.Canceled) {
		ck.violatedLocked("%s could not decide on %s in a healthy cluster: %v", at.peer.id, w.Stream, err)
	}
}

func (a *audited) Release(l lb.Lease) { a.drop(l); a.Balancer.Release(l) }

func (a *audited) Abandon(ctx context.Context, l lb.Lease) error {
	a.drop(l)
	return a.Balancer.Abandon(ctx, l)
}

// Displace must never take a stream from a publisher that has been on air at a connected peer.
func (a *audited) Displace(ctx context.Context, l lb.Lease, w lb.Want) error {
	ck := a.checker
	ck.mu.Lock()
	for other := range ck.leases {
		isRival := other.Publish && other.Placement.Stream == w.Stream && other.at != a.run
		if isRival && other.at.host.alive() && slices.ContainsFunc(other.at.router.OfStream(w.Stream), isOnAir) {
			ck.violatedLocked("%s displaces %s, which is published at %s", a.run.peer.id, w.Stream, other.at.peer.id)
		}
	}
	ck.mu.Unlock()
	err := a.Balancer.Displace(ctx, l, w)
	if err == nil {
		ck.mu.Lock()
		defer ck.mu.Unlock()
		ck.counts.displaced++
	}
	return err
}

func isOnAir(e *sessions.Entry) bool { return e.Request.Publish && e.Bytes() > 0 }

func (a *audited) drop(l lb.Lease) {
	a.checker.mu.Lock()
	defer a.checker.mu.Unlock()
	for open := range a.checker.leases {
		if open.at == a.run && open.Placement.Stream == l.Placement.Stream &&
			open.Placement.Generation == l.Placement.Generation && open.Publish == l.Publish {
			delete(a.checker.leases, open)
			a.checker.world.logf("%s: session off %s, generation %d, publish %v", a.run.peer.id, l.Placement.Stream.Name, l.Placement.Generation, l.Publish)
			return
		}
	}
}

// read requires that a consistent read sees every entry applied anywhere before it.
func (ck *checker) read(ctx context.Context, at *run) {
	ck.mu.Lock()
	known := ck.index
	ck.mu.Unlock()
	if at.node.Barrier(ctx) != nil {
		return
	}
	at.node.View(func(s *fsm.State) {
		if s.Index() < known {
			ck.violated("consistent read at %s shows entry %d; %d was known before it", at.peer.id, s.Index(), known)
		}
	})
	ck.mu.Lock()
	defer ck.mu.Unlock()
	ck.counts.reads++
}

var kinds = map[fsm.ChangeKind]string{
	fsm.Placed: "placed", fsm.Replaced: "replaced", fsm.Moved: "moved", fsm.Forgotten: "forgotten", fsm.Released: "released",
	fsm.Published: "published", fsm.Unpublished: "unpublished", fsm.Held: "held", fsm.OriginChanged: "origin changed",
	fsm.OriginCameUp: "origin up", fsm.OriginWentDown: "origin down", fsm.OriginDrains: "origin drains",
	fsm.OriginDrained: "origin drained", fsm.OriginRemoved: "origin removed", fsm.Founded: "founded", fsm.Promoted: "promoted",
	fsm.CopyJoining: "joining", fsm.CopyLive: "live", fsm.CopyLeaving: "leaving", fsm.CopyDropped: "dropped",
}
