// Package shared keeps the items that all peers share, such as the shared configuration and the stream
// keys. See ADR 0054.
//
// A [Store] has the newest write of every item that its peer has seen. That is usually what the log has.
// It is more after the log has lost writes, until the store has proposed them again (write.go). The store
// saves its items (disk.go), keeps those of other fleets out (fleet.go, join.go, taken.go, backup.go), and
// removes the expired ones (expire.go).
package shared

import (
	"cmp"
	"context"
	"iter"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/jobs"
)

// Log is this peer's access to the shared log. See replicated.Node for the methods.
type Log interface {
	Propose(ctx context.Context, commands ...fsm.Command) ([]fsm.Result, error)
	Now() time.Time
	Decisive() error
}

// Backend is the kind of a log.
type Backend string

// The backends. Their names are stored.
const (
	Memory Backend = "memory"
	Raft   Backend = "raft"
	Redis  Backend = "redis"
)

// Config configures a [Store]. Zero values mean the defaults.
type Config struct {
	Schema  Schema
	Backend Backend      // default: Memory
	Cluster string       // the name of the cluster; ignored with Memory
	Address string       // of the log, without secrets; only with Redis
	Log     *slog.Logger // default: none
}

// Store implements [lb.Store]. Its owner must call Applied and Restored for the log's changes, then Attach and Run.
type Store struct {
	config  Config
	started time.Time
	log     atomic.Pointer[Log]
	current atomic.Pointer[fsm.Tables] // a copy of known for readers
	saver   saver
	aside   atomic.Pointer[fsm.Tables] // caches Disk.ReadAside

	joined    chan struct{} // closed when all of known belongs to the log's fleet
	mayBeLost chan struct{} // signals that the log may lack some items
	mustSave  chan struct{} // signals that unsaved has changed

	mu       sync.Mutex // guards the fields below
	known    fsm.Tables
	logged   logState
	brought  *brought // nil once joined
	unsaved  changes
	watchers map[string]chan struct{} // by table
}

var _ lb.Store = (*Store)(nil)

// logState is what the store knows about the log.
type logState struct {
	tables  fsm.Tables // a copy
	id      string     // of the cluster; empty before it is founded, and with Memory
	founded time.Time  // zero unless this peer has applied that entry
}

// New returns a store without items and without a disk.
func New(config Config) *Store {
	s := newStore(config)
	close(s.joined)

	return s
}

func newStore(config Config) *Store {
	config.Backend = cmp.Or(config.Backend, Memory)
	config.Log = cmp.Or(config.Log, slog.New(slog.DiscardHandler))

	s := &Store{
		config: config, started: time.Now(),
		joined: make(chan struct{}), mayBeLost: make(chan struct{}, 1), mustSave: make(chan struct{}, 1),
		logged: logState{tables: fsm.NewTables()}, watchers: make(map[string]chan struct{}),
	}
	s.replace(fsm.NewTables())

	return s
}

// Attach gives the store its log. Writes fail before that.
func (s *Store) Attach(log Log) { s.log.Store(&log) }

// Run does the background work until ctx ends. leads reports whether this peer is the leader.
func (s *Store) Run(ctx context.Context, leads func() bool) {
	if !receive(ctx, s.joined) {
		return
	}

	log := *s.log.Load()
	jobs.Run(ctx, s.offerJob(log), s.saveJob(), s.expireJob(log, leads))
}

// Tables implements [lb.Store].
func (s *Store) Tables() lb.Tables { return *s.current.Load() }

// WatchTable implements [lb.Store].
func (s *Store) WatchTable(table string) <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.watchers[table] == nil {
		s.watchers[table] = make(chan struct{})
	}

	return s.watchers[table]
}

// Applied must be called after each log entry, in order and with exclusive access to state.
func (s *Store) Applied(state *fsm.State, at time.Time, results []fsm.Result) {
	var written, removed []fsm.Item
	founded := false
	for i := range results {
		for _, change := range results[i].Changes {
			founded = founded || change.Kind == fsm.Founded
			if change.Kind == fsm.ItemChanged {
				written = append(written, *change.Item)
			}
			if change.Kind == fsm.ItemRemoved {
				removed = append(removed, *change.Item)
			}
		}
	}
	if !founded && len(written)+len(removed) == 0 {
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	s.follow(state)
	if founded {
		s.logged.founded = at
	}
	if s.isTakenFrom(s.known, s.logged) {
		return
	}

	for _, item := range removed {
		s.known.Remove(item)
		s.unsaved.rewrite = true
	}
	s.learn(slices.Values(written))
}

// Restored is like Applied, for a snapshot that has replaced the state.
func (s *Store) Restored(state *fsm.State) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.follow(state)
	if s.isTakenFrom(s.known, s.logged) {
		return
	}

	s.learn(s.Tables().Missing(state.Tables()))
	jobs.Signal(s.mayBeLost)
}

// follow updates s.logged. The caller holds s.mu.
func (s *Store) follow(state *fsm.State) {
	s.logged.tables = state.Tables().Copy()

	if s.config.Backend != Memory { // there, the state may have the id of a restored backup
		cluster, _ := state.Cluster()
		s.logged.id = cluster.ID
	}
}

// learn makes the newer ones among the items visible, all at once. The caller holds s.mu.
func (s *Store) learn(items iter.Seq[fsm.Item]) {
	changed := make(map[string]bool)
	for item := range items {
		if s.known.Merge(item) {
			s.unsaved.items = append(s.unsaved.items, item)
			changed[item.Table] = true
		}
	}

	s.current.Store(new(s.known.Copy()))
	jobs.Signal(s.mustSave)
	for table := range changed {
		s.notify(table)
	}
}

// replace puts other items in force. The caller holds s.mu.
func (s *Store) replace(tables fsm.Tables) {
	s.known = tables.Copy()
	s.current.Store(new(s.known.Copy()))

	for table := range s.watchers {
		s.notify(table)
	}
}

func (s *Store) notify(table string) {
	if watcher, ok := s.watchers[table]; ok {
		close(watcher)
		delete(s.watchers, table)
	}
}

// both returns the known items and the log, as of one moment.
func (s *Store) both() (known fsm.Tables, logged logState) {
	s.mu.Lock()
	defer s.mu.Unlock()

	return s.Tables(), s.logged
}

// receive reports whether c yields before ctx ends.
func receive(ctx context.Context, c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	case <-ctx.Done():
		return false
	}
}
