package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"srsx/fsm"
)

// machine adapts fsm.State to raft's FSM interface.
type machine struct {
	observer Observer
	log      *slog.Logger
	closing  <-chan struct{} // ends await; may be nil
	bytes    atomic.Int64    // size of the entries applied since the last snapshot

	mu        sync.RWMutex // guards all below, and the observer's data
	state     *fsm.State
	applied   uint64    // index of the last entry; raft does not pass on its no-ops and barriers
	appliedAt time.Time // local time of the last entry with commands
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

func (m *machine) Apply(entry *raft.Log) any { return m.apply(entry) }

func (m *machine) ApplyBatch(entries []*raft.Log) []any {
	responses := make([]any, len(entries))
	for i, entry := range entries {
		responses[i] = m.apply(entry)
	}
	return responses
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
			m.log.Error("log entry cannot be read; this peer's state stays as it was before it", "index", entry.Index, "err", err,
				"next", "upgrade this peer to the release of the others")
			return applyResponse{err: m.halted}
		}
		results = m.state.Apply(entry.Index, at, commands...)
		m.appliedAt = time.Now()
		m.observer.Applied(m.state, at, results)
		for r := range m.recorders {
			r.add(entry.Index, results)
		}
	}
	m.bytes.Add(int64(len(entry.Data)))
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

// await returns when the machine has applied the log up to index.
func (m *machine) await(ctx context.Context, index uint64) error {
	for {
		changed := m.nextChange()
		applied, halted := m.position()
		if applied >= index {
			return nil
		}
		if halted != nil {
			return halted
		}
		select {
		case <-changed:
		case <-m.closing:
			return ErrClosed
		case <-ctx.Done():
			return fmt.Errorf("wait for entry %d: %w", index, context.Cause(ctx))
		}
	}
}

// Snapshot fails on a halted machine: raft would label it with an index that the machine has not reached.
func (m *machine) Snapshot() (raft.FSMSnapshot, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.halted != nil {
		return nil, m.halted
	}
	m.bytes.Store(0)
	return snapshot{m.state.Snapshot()}, nil
}

// Restore also ends a halt, because the snapshot comes from a peer that got past the entry.
func (m *machine) Restore(source io.ReadCloser) error {
	state, err := fsm.Restore(source)
	if err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.state = state
	m.applied = max(state.Index(), snapshotIndex(source))
	m.halted = nil
	m.observer.Restored(state)
	m.notify()
	m.log.Info("a snapshot has replaced the state", "index", state.Index())
	return nil
}

// indexedSnapshot carries a snapshot's index to Restore. It is above that of the last command if the
// snapshot ends with a change of membership, which a barrier waits for too.
type indexedSnapshot struct {
	io.ReadCloser

	index uint64
}

// snapshotIndex returns 0 for any other source.
func snapshotIndex(source io.ReadCloser) uint64 {
	if wrapper, ok := source.(raft.ReadCloserWrapper); ok {
		source = wrapper.WrappedReadCloser()
	}
	indexed, _ := source.(indexedSnapshot)
	return indexed.index
}

// capture returns a cheap copy of the state.
func (m *machine) capture() *fsm.Snapshot {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.state.Snapshot()
}

func (m *machine) view(f func(*fsm.State)) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	f(m.state)
}

func (m *machine) position() (applied uint64, halted error) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.applied, m.halted
}

// lastTime returns the state's time, and the local time at which an entry has set it.
func (m *machine) lastTime() (agreed, appliedAt time.Time) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.state.Now(), m.appliedAt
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
