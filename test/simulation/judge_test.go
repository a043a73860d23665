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
)

// judge knows what was agreed, from the first peer to apply each entry, and
// compares with it what any peer says afterwards.
type judge struct {
	world *world

	mu      sync.Mutex // guards what follows
	index   uint64     // of the latest entry that anybody applied
	entries map[uint64]applied
	made    map[key]*placement // all that ever were
	placed  map[lb.Stream]*placement
	down    map[lb.OriginID]bool
	leases  map[*lease]bool // open sessions
	found   []string        // violations
	counts  counts
}

// counts tell whether a run was worth it.
type counts struct{ entries, placements, sessions, refused, reads int }

func (c *counts) add(o counts) {
	c.entries += o.entries
	c.placements += o.placements
	c.sessions += o.sessions
	c.refused += o.refused
	c.reads += o.reads
}

// applied is an entry as the first peer left the state after it.
type applied struct {
	results []fsm.Result
	hash    uint64 // 0: not taken
}

type key struct {
	stream     lb.Stream
	generation uint64
}

// placement is one that was agreed.
type placement struct {
	key
	index       uint64 // of the entry that made it
	origin      lb.OriginID
	incarnation lb.Incarnation
	from, to    time.Time // to: zero while it stands
}

// lease is one session's hold at a peer.
type lease struct {
	lb.Lease
	at    *run
	since time.Time
}

// settled reports whether the cluster should know of it by now.
func (l *lease) settled() bool { return l.at.host.alive() && time.Since(l.since) > staleness }

func newJudge(w *world) *judge {
	return &judge{
		world: w, entries: make(map[uint64]applied), made: make(map[key]*placement),
		placed: make(map[lb.Stream]*placement), down: make(map[lb.OriginID]bool), leases: make(map[*lease]bool),
	}
}

func (j *judge) violated(format string, args ...any) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.blame(format, args...)
}

func (j *judge) blame(format string, args ...any) {
	what := fmt.Sprintf(format, args...)
	j.found = append(j.found, what)
	j.world.tell("VIOLATION: %s", what)
}

// witness sees what one peer applies, beside its balancer.
type witness struct {
	*replicated.Balancer
	judge *judge
	peer  string
}

// hashEvery is how often the whole state is compared. The results are always.
const hashEvery = 16 // entries

func (w *witness) Applied(s *fsm.State, at time.Time, results []fsm.Result) {
	w.Balancer.Applied(s, at, results)
	seen := applied{results: slices.Clone(results)}
	for i, r := range results {
		seen.results[i].Changes = slices.Clone(r.Changes)
	}
	if s.Index()%hashEvery == 0 {
		seen.hash = s.Hash()
	}
	w.judge.compare(w.peer, s, seen)
}

func (w *witness) Restored(s *fsm.State) {
	w.Balancer.Restored(s)
	j := w.judge
	j.mu.Lock()
	defer j.mu.Unlock()
	if first, ok := j.entries[s.Index()]; ok && first.hash != 0 && first.hash != s.Hash() {
		j.blame("%s restored entry %d to another state", w.peer, s.Index())
	}
}

// compare makes sure that all peers have the same after the same entry.
func (j *judge) compare(peer string, s *fsm.State, seen applied) {
	j.mu.Lock()
	defer j.mu.Unlock()
	first, known := j.entries[s.Index()]
	if known {
		if first.hash != seen.hash || !reflect.DeepEqual(first.results, seen.results) { //nolint:govet // errors of one binary, made by equal states
			j.blame("%s applied entry %d otherwise than the first: %+v; want %+v", peer, s.Index(), seen, first)
		}
		return
	}
	if s.Index() <= j.index {
		j.blame("%s applied entry %d, which nobody had when %d was applied", peer, s.Index(), j.index)
	}
	j.index = s.Index()
	j.entries[s.Index()] = seen
	j.counts.entries++
	for _, result := range seen.results {
		for _, change := range result.Changes {
			j.follow(s, change)
		}
	}
}

// follow checks what is new against the promises.
func (j *judge) follow(s *fsm.State, c fsm.Change) {
	j.world.tell("%d: %s %s %s -> %s, generation %d: %s", s.Index(), kinds[c.Kind], c.Stream.Name, c.From, c.Origin, c.Generation, c.Reason)
	former := j.placed[c.Stream]
	switch c.Kind {
	case fsm.Placed, fsm.Replaced, fsm.Moved:
		if c.Kind == fsm.Placed && former != nil || c.Kind == fsm.Replaced && !j.down[former.origin] {
			j.blame("entry %d places %s on %s, though it is on %s", s.Index(), c.Stream, c.Origin, former.origin)
		}
		j.end(c.Stream)
		o, _ := s.Origin(c.Origin)
		p := &placement{key: key{c.Stream, c.Generation}, index: s.Index(), origin: c.Origin, incarnation: o.Incarnation, from: time.Now()}
		if other := j.made[p.key]; other != nil {
			j.blame("generation %d of %s is on %s and on %s", c.Generation, c.Stream, other.origin, c.Origin)
		}
		j.made[p.key], j.placed[c.Stream] = p, p
		j.counts.placements++
	case fsm.Released:
		if former == nil || former.generation != c.Generation {
			j.blame("entry %d releases generation %d of %s; it has %+v", s.Index(), c.Generation, c.Stream, former)
		}
		if c.Reason == "last session ended" {
			j.checkHolders(c, nil)
		}
		j.end(c.Stream)
	case fsm.Held:
		if p, _ := s.Placement(c.Stream); c.Reason == "peer lost" {
			j.checkHolders(c, p.Holders)
		}
	case fsm.Forgotten:
		j.end(c.Stream)
	case fsm.OriginWentDown:
		j.down[c.Origin] = true
	case fsm.OriginCameUp, fsm.OriginRemoved:
		delete(j.down, c.Origin)
	default:
	}
}

func (j *judge) end(s lb.Stream) {
	if p := j.placed[s]; p != nil {
		p.to = time.Now()
		delete(j.placed, s)
	}
}

// checkHolders makes sure that nobody who is on a placement was taken from its
// holders, once nothing is wrong any more.
func (j *judge) checkHolders(c fsm.Change, left []fsm.Holder) {
	for l := range j.leases {
		if j.world.calm() && l.Placement.Stream == c.Stream && l.Placement.Generation == c.Generation &&
			l.settled() && !slices.Contains(left, l.at.holder) {
			j.blame("%s holds generation %d of %s no more, though a session is on it: %s", l.at.peer.id, c.Generation, c.Stream, c.Reason)
		}
	}
}

// audited is a balancer of which the judge sees what it promises.
type audited struct {
	*replicated.Balancer
	judge *judge
	run   *run
}

// staleness is how old the answer of a peer may be that is in touch.
const staleness = time.Second

func (a *audited) Acquire(ctx context.Context, w lb.Want) (lb.Lease, error) {
	began := time.Now()
	l, err := a.Balancer.Acquire(ctx, w)
	if err != nil {
		a.judge.refused(a.run, w, began, err)
		return l, err
	}
	copies := 0
	j := a.judge
	j.mu.Lock()
	made := j.made[key{w.Stream, l.Placement.Generation}]
	j.mu.Unlock()
	if made != nil {
		copies = j.world.group.copies(made.index)
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.counts.sessions++
	j.leases[&lease{l, a.run, time.Now()}] = true
	j.world.tell("%s: session on %s, generation %d, publish %v", a.run.peer.id, w.Stream.Name, l.Placement.Generation, w.Publish)
	switch {
	case made == nil:
		j.blame("%s acquired generation %d of %s, which was never agreed", a.run.peer.id, l.Placement.Generation, w.Stream)
	case made.origin != l.Origin.ID || made.incarnation != l.Origin.Incarnation || made.origin != l.Placement.Origin:
		j.blame("%s acquired %s on %s; want %s", a.run.peer.id, w.Stream, l.Origin.ID, made.origin)
	case copies <= len(j.world.peers)/2:
		j.blame("%s acquired %s of entry %d, which %d disks have", a.run.peer.id, w.Stream, made.index, copies)
	case !made.to.IsZero() && began.Sub(made.to) > staleness && j.world.calm():
		j.blame("%s acquired generation %d of %s, %s after its end", a.run.peer.id, l.Placement.Generation, w.Stream, began.Sub(made.to))
	}
	return l, nil
}

// refused checks that there is a decision when nothing is wrong. It may be that no
// origin takes the stream.
func (j *judge) refused(at *run, w lb.Want, began time.Time, err error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.counts.refused++
	j.world.tell("%s refused %s after %s: %v", at.peer.id, w.Stream.Name, time.Since(began), err)
	if j.world.calm() && errors.Is(err, lb.ErrUndecided) && !errors.Is(err, context.Canceled) {
		j.blame("%s could not decide on %s though nothing is wrong: %v", at.peer.id, w.Stream, err)
	}
}

func (a *audited) Release(l lb.Lease) { a.drop(l); a.Balancer.Release(l) }

func (a *audited) Abandon(ctx context.Context, l lb.Lease) error {
	a.drop(l)
	return a.Balancer.Abandon(ctx, l)
}

func (a *audited) drop(l lb.Lease) {
	a.judge.mu.Lock()
	defer a.judge.mu.Unlock()
	for open := range a.judge.leases {
		if open.at == a.run && open.Placement.Stream == l.Placement.Stream &&
			open.Placement.Generation == l.Placement.Generation && open.Publish == l.Publish {
			delete(a.judge.leases, open)
			a.judge.world.tell("%s: session off %s, generation %d, publish %v", a.run.peer.id, l.Placement.Stream.Name, l.Placement.Generation, l.Publish)
			return
		}
	}
}

// read makes sure that a consistent read at a peer has all that anybody knew
// before.
func (j *judge) read(ctx context.Context, at *run) {
	j.mu.Lock()
	known := j.index
	j.mu.Unlock()
	if at.node.Barrier(ctx) != nil {
		return
	}
	at.node.View(func(s *fsm.State) {
		if s.Index() < known {
			j.violated("consistent read at %s shows entry %d; %d was known before it", at.peer.id, s.Index(), known)
		}
	})
	j.mu.Lock()
	defer j.mu.Unlock()
	j.counts.reads++
}

var kinds = map[fsm.ChangeKind]string{
	fsm.Placed: "placed", fsm.Replaced: "replaced", fsm.Moved: "moved", fsm.Forgotten: "forgotten", fsm.Released: "released",
	fsm.Published: "published", fsm.Unpublished: "unpublished", fsm.Held: "held", fsm.OriginChanged: "origin changed",
	fsm.OriginCameUp: "origin up", fsm.OriginWentDown: "origin down", fsm.OriginDrains: "origin drains",
	fsm.OriginDrained: "origin drained", fsm.OriginRemoved: "origin removed", fsm.Founded: "founded",
}
