package redislog

import (
	"cmp"
	"context"
	"crypto/rand"
	_ "embed"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"srsx/fsm"
)

// Observer is called in log order under the lock of [Log.View]. It must not call the log.
type Observer interface {
	// Applied reports the results of one entry.
	Applied(s *fsm.State, at time.Time, results []fsm.Result)
	// Restored reports that the state was replaced.
	Restored(s *fsm.State)
}

// LogConfig is the configuration of a [Log].
type LogConfig struct {
	Server Server
	Fleet  string // namespace for the keys
	// ID is unique and stable across restarts. It is empty for a client that holds no stream.
	ID       string
	Observer Observer
	Log      *slog.Logger
	// RecoveryWait is how long a peer without state lets others restore an empty log. The default
	// exceeds their reconnect backoff.
	RecoveryWait time.Duration
	// HasTakenOver lets the process run among peers that are too old. After a hot restart, its end would cut all clients.
	HasTakenOver bool
	// PollInterval covers lost pub/sub notifications; default 1 s.
	PollInterval time.Duration
}

// Log is a fleet's log in Redis and the state built from it. It is safe for concurrent use.
type Log struct {
	config LogConfig
	client atomic.Value // see clientOf
	keys   keys

	proposals  chan *proposal
	grown      chan struct{} // signals new entries
	backlog    []fsm.Command // owned by follow: internal commands to propose next
	recent     recent        // owned by follow
	emptySince time.Time     // owned by follow: when the log was found empty
	denials    denials
	needsBase  atomic.Bool // this peer should write a new base
	isFleetNew atomic.Bool // checkFleet has passed
	contact    contact
	clock      logClock
	refusal    atomic.Pointer[error] // non-nil while Redis refuses writes
	conflicts  atomic.Int64
	exchanges  atomic.Uint64 // numbers this process's entries

	mu       sync.RWMutex // guards the fields below and the observer's data
	state    *fsm.State
	position position      // of the last applied entry
	moved    chan struct{} // closed and replaced on each change of position
}

// keys are a fleet's key and channel names. The hash tag puts them on one Redis Cluster node.
type keys struct{ log, base, peers, members, leader, news, peer, receipt string }

func keysOf(server Server, fleet string) keys {
	prefix := server.keyPrefix + "srsx:{" + fleet + "}:"
	return keys{
		log: prefix + "log", base: prefix + "base", peers: prefix + "peers", leader: prefix + "leader",
		members: prefix + "members", news: prefix + "news", peer: prefix + "peer:",
		receipt: prefix + "receipt:" + rand.Text(), // of this process
	}
}

// OpenLog returns a log that is ready for Run. It fails if Redis refuses access or all peers there
// are too old, but not if Redis is unreachable.
func OpenLog(ctx context.Context, config LogConfig) (*Log, error) {
	config.RecoveryWait = cmp.Or(config.RecoveryWait, defaultRecoveryWait)
	config.PollInterval = cmp.Or(config.PollInterval, time.Second)
	l := &Log{
		config: config, keys: keysOf(config.Server, config.Fleet),
		proposals: make(chan *proposal), grown: make(chan struct{}, 1),
		state: fsm.NewState(), moved: make(chan struct{}), clock: logClock{started: time.Now()},
	}
	l.isFleetNew.Store(config.HasTakenOver)
	l.reconnect()
	l.grown <- struct{}{} // read the log at once
	l.contact.lost(errors.New("not asked yet"))
	if err := l.checkAccess(ctx); err != nil {
		l.close()
		return nil, err
	}
	return l, nil
}

// Run follows the log until ctx ends.
func (l *Log) Run(ctx context.Context) {
	defer l.close()
	l.follow(ctx)
}

func (l *Log) close() { _ = clientOf(l).Close() }

// Conflicts counts this peer's streams that were placed elsewhere after a data loss.
func (l *Log) Conflicts() int64 { return l.conflicts.Load() }

// View calls read with this peer's state, under a read lock.
func (l *Log) View(read func(*fsm.State)) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	read(l.state)
}

// Now returns the time that an entry would get, within a second.
func (l *Log) Now() time.Time {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.clock.now(l.state.Now())
}

// Await returns when this peer has applied the entry at index.
func (l *Log) Await(ctx context.Context, index uint64) error {
	for {
		l.mu.RLock()
		applied := l.state.Index()
		moved := l.moved
		l.mu.RUnlock()
		if applied >= index {
			return nil
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// Decisive returns nil if Redis is reachable and accepts writes, or else the reason.
func (l *Log) Decisive() error {
	if refusal := l.refusal.Load(); refusal != nil {
		return fmt.Errorf("redis refuses writes: %w", *refusal)
	}
	return l.contact.err()
}
