package cluster

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"srsx/fsm"
)

// machine adapts fsm.State to raft's FSM interface.
type machine struct {
	observer Observer
	log      *slog.Logger
	bytes    atomic.Int64 // size of the entries applied since the last snapshot

	mu        sync.RWMutex // guards all below, and the observer's data
	state     *fsm.State
	applied   uint64 // index of the last entry; raft does not pass on its no-ops and barriers
	version   uint8  // highest batch version applied, which every member can therefore read
	halted    error
	changed   chan struct{} // closed and replaced when applied or halted changes
	recorders map[*recorder]bool
}

var _ raft.BatchingFSM = (*machine)(nil)

// applyResponse is the response of a raft.ApplyFuture.
type applyResponse struct {
	term    uint64
	results []fsm.Result
	err     error
}

var errAlreadyApplied = errors.New("entry was already applied")

func newMachine(observer Observer, log *slog.Logger) *machine {
	return &machine{
		observer: observer, log: log, state: fsm.NewState(),
		changed: make(chan struct{}), recorders: make(map[*recorder]bool),
	}
}

// Apply implements raft.FSM.
func (m *machine) Apply(entry *raft.Log) any { return m.apply(entry) }

// ApplyBatch implements raft.BatchingFSM.
func (m *machine) ApplyBatch(entries []*raft.Log) []any {
	outcomes := make([]any, len(entries))
	for i, entry := range entries {
		outcomes[i] = m.apply(entry)
	}
	return outcomes
}

// apply locks for one entry at a time, so that readers do not wait for a whole batch.
func (m *machine) apply(entry *raft.Log) applyResponse {
	m.mu.Lock()
	defer m.mu.Unlock()
	if entry.Index <= m.applied { // by recoverState, before raft started
		return applyResponse{err: errAlreadyApplied}
	}
	if m.halted != nil {
		return applyResponse{err: m.halted}
	}
	defer m.notify()
	var results []fsm.Result
	if entry.Type == raft.LogCommand {
		at, commands, err := fsm.DecodeBatch(entry.Data)
		if err != nil {
			// Skipping the entry would make this peer diverge silently.
			m.halted = fmt.Errorf("%w: entry %d: %w", ErrHalted, entry.Index, err)
			m.log.Error("log entry cannot be read; this peer's state stays as it was before it", "index", entry.Index, "err", err)
			return applyResponse{err: m.halted}
		}
		m.version = max(m.version, entry.Data[0])
		m.bytes.Add(int64(len(entry.Data)))
		results = m.state.Apply(entry.Index, at, commands...)
		m.observer.Applied(m.state, at, results)
		for r := range m.recorders {
			r.add(entry.Index, results)
		}
	}
	m.applied = entry.Index
	return applyResponse{term: entry.Term, results: results}
}

// notify wakes the goroutines that wait on nextChange. The caller holds m.mu.
func (m *machine) notify() {
	close(m.changed)
	m.changed = make(chan struct{})
}

// nextChange returns a channel that is closed when the position next changes.
func (m *machine) nextChange() <-chan struct{} {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.changed
}

// Snapshot implements raft.FSM. A halted machine takes none: raft believes it to
// be further than it is. Raft also sends it to members that are behind, so it is written
// as all of them read it.
func (m *machine) Snapshot() (raft.FSMSnapshot, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.halted != nil {
		return nil, m.halted
	}
	m.bytes.Store(0)
	return snapshot{m.state.Snapshot().For(m.version)}, nil
}

// Restore implements raft.FSM. It also ends a halt: the snapshot comes from a
// peer that has gone past the entry.
func (m *machine) Restore(source io.ReadCloser) error {
	state, err := fsm.Restore(source)
	if err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.state, m.applied, m.halted = state, state.Index(), nil
	m.observer.Restored(state)
	m.notify()
	m.log.Info("a snapshot has replaced the state", "index", state.Index())
	return nil
}

// capture returns the state as it is now, cheaply.
func (m *machine) capture() *fsm.Snapshot {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.state.Snapshot()
}

// view calls f with the state, which does not change meanwhile.
func (m *machine) view(f func(*fsm.State)) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	f(m.state)
}

// position returns the index of the last entry applied, and why no more are.
func (m *machine) position() (uint64, error) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.applied, m.halted
}

// record adds the results of each new entry to r. The caller may read r after it has called stop.
func (m *machine) record(r *recorder) (stop func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.recorders[r] = true
	return func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		delete(m.recorders, r)
	}
}

// snapshot implements raft.FSMSnapshot.
type snapshot struct{ *fsm.Snapshot }

func (s snapshot) Persist(sink raft.SnapshotSink) error {
	if _, err := s.WriteTo(sink); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

func (snapshot) Release() {}
