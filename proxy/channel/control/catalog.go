package control

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy/channel"
	"srsx/proxy/channel/assign"
)

// The tables, both by stream. Their formats are stored, so they must not change.
const (
	// AssignmentTable has an [assign.Assignment] in JSON. It is meaningful only in its own cluster.
	AssignmentTable = "channel-peers"
	// PinTable has the digest of an input.
	PinTable = "channel-pins"
)

// keepDeleted is how long the tombstone of an assignment or a pin stays. A peer that was away for longer may
// bring the row back.
const keepDeleted = 30 * 24 * time.Hour

// Tables describes the tables. The leader deletes the rows of a channel that is gone.
func Tables() []lb.Table {
	return []lb.Table{
		{Name: AssignmentTable, Local: true, Expiry: TombstoneExpiry},
		{Name: PinTable, Expiry: TombstoneExpiry},
	}
}

// TombstoneExpiry serves [lb.Table.Expiry] for a table about channels.
func TombstoneExpiry(row lb.Item) (at time.Time, dependents []lb.Item) {
	if row.Value != "" {
		return at, nil
	}

	return row.Written().Add(keepDeleted), nil
}

// catalog combines the configuration and the tables into snapshots.
type catalog struct {
	config   *Config
	events   *events
	mu       sync.Mutex // held while the snapshot is replaced
	current  atomic.Pointer[snapshot]
	watchers []chan struct{} // guarded by mu
}

// snapshot is what this peer knows of all channels. It is immutable.
type snapshot struct {
	definitions map[lb.Stream]Definition
	assignments map[lb.Stream]assignment
	pins        map[lb.Stream]string
	byStem      map[lb.Stream]lb.Stream // all channels; see [Stem]
}

type assignment struct {
	assign.Assignment

	revision uint64
	written  time.Time // by the clock of the leader
	arrived  time.Time // when this process saw the channel change peers; zero: before its start
}

func newCatalog(config *Config, e *events) *catalog {
	c := &catalog{config: config, events: e}
	first := &snapshot{}
	c.readTables(first, nil)
	c.current.Store(first)
	return c
}

func (c *catalog) now() *snapshot { return c.current.Load() }

func (c *catalog) define(definitions []Definition) {
	byName := make(map[lb.Stream]Definition, len(definitions))
	for _, d := range definitions {
		byName[d.Name] = d
	}
	c.update(func(next *snapshot) { next.definitions = byName })
}

// refresh reads the tables again.
func (c *catalog) refresh() { c.update(func(*snapshot) {}) }

func (c *catalog) update(change func(next *snapshot)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	old := c.now()
	next := &snapshot{definitions: old.definitions}
	change(next)
	c.readTables(next, old)
	c.current.Store(next)

	for _, watcher := range c.watchers {
		jobs.Signal(watcher)
	}
	c.events.compare(old, next)
	if !maps.Equal(old.byStem, next.byStem) {
		c.config.OnReserved()
	}
}

// job keeps the snapshot up to date with a table.
func (c *catalog) job(name, table string) jobs.Job {
	changed := func() <-chan struct{} { return c.config.Store.WatchTable(table) }

	return jobs.Job{Name: name, AtStart: true, Watch: changed, Do: jobs.Func(func(context.Context) { c.refresh() })}
}

// readTables completes a snapshot. old is nil for the first one.
func (c *catalog) readTables(s, old *snapshot) {
	tables := c.config.Store.Tables()
	s.assignments = make(map[lb.Stream]assignment)
	s.pins = make(map[lb.Stream]string)
	s.byStem = make(map[lb.Stream]lb.Stream)
	for item := range tables.Scan(PinTable, "") {
		if name, err := lb.ParseStream(item.Key); err == nil {
			s.pins[name] = item.Value
		}
	}
	if !c.config.Group.IsSingle() { // a single peer may have those of a cluster, from a backup
		s.readAssignments(tables, old)
	}
	for name := range s.assignments {
		s.byStem[Stem(name)] = name
	}
	for name := range s.definitions {
		s.byStem[Stem(name)] = name
	}
}

func (s *snapshot) readAssignments(tables lb.Tables, old *snapshot) {
	for item := range tables.Scan(AssignmentTable, "") {
		name, err := lb.ParseStream(item.Key)
		if err != nil {
			continue
		}
		a := assignment{revision: item.Revision, written: item.Written()}
		_ = json.Unmarshal([]byte(item.Value), &a.Assignment) // the leader replaces one without a peer
		a.arrived = old.arrivalOf(name, a.Peer)
		s.assignments[name] = a
	}
}

// arrivalOf returns when a channel came to the peer that it has after this snapshot, which may be nil.
func (s *snapshot) arrivalOf(name lb.Stream, peer string) time.Time {
	if s == nil {
		return time.Time{}
	}
	if s.assignments[name].Peer == peer {
		return s.assignments[name].arrived
	}

	return time.Now()
}

func (s *snapshot) isEmpty() bool { return len(s.byStem) == 0 }

func (s *snapshot) has(name lb.Stream) bool {
	_, isDefined := s.definitions[name]
	_, isAssigned := s.assignments[name]
	return isDefined || isAssigned
}

// names returns all channels, sorted.
func (s *snapshot) names() []lb.Stream {
	names := slices.AppendSeq(slices.Collect(maps.Keys(s.definitions)), maps.Keys(s.assignments))
	slices.SortFunc(names, lb.Stream.Compare)
	return slices.Compact(names)
}

// isOnDemand prefers the definition of the channel's own peer.
func (s *snapshot) isOnDemand(name lb.Stream) bool {
	return s.assignments[name].OnDemand || s.definitions[name].OnDemand
}

// specOf returns a defined channel with its pin.
func (s *snapshot) specOf(name lb.Stream) channel.Spec {
	spec := s.definitions[name].Spec
	pin := s.pins[name]
	if pin == "" {
		return spec
	}
	for _, input := range spec.Inputs {
		if digestOf(input) == pin {
			spec.Pin = input
		}
	}
	return spec
}

// peerOf returns the node ID of a channel's peer, or "" if it has none.
func (c *catalog) peerOf(s *snapshot, name lb.Stream) string {
	if c.config.Group.IsSingle() {
		return c.config.Group.Self().ID
	}
	return s.assignments[name].Peer
}

// watch returns a [jobs.Job.Wake] that signals each new snapshot.
func (c *catalog) watch() chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()

	watcher := make(chan struct{}, 1)
	c.watchers = append(c.watchers, watcher)

	return watcher
}

// every returns a [jobs.Job.Next] that rests while there are no channels.
func (c *catalog) every(interval time.Duration) func() time.Duration {
	return func() time.Duration {
		if c.now().isEmpty() {
			return jobs.Never
		}

		return interval
	}
}
