package redislog

import (
	"cmp"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"srsx/fsm"
)

// Observer follows a state. It is called in the order of the log and under the
// lock of [Log.View]: it must not call the log.
type Observer interface {
	// Applied tells what the commands of one entry did.
	Applied(s *fsm.State, at time.Time, results []fsm.Result)
	// Restored tells that the state is another one.
	Restored(s *fsm.State)
}

// LogConfig is the configuration of a [Log].
type LogConfig struct {
	Server Server
	Fleet  string // peers of another name in the same Redis know nothing of each other
	// ID of this peer, unique and the same after a restart; empty for one that
	// holds no stream.
	ID       string
	Observer Observer
	Log      *slog.Logger
	// Patience is how long a peer that knows nothing leaves an empty log to those who may
	// know what was in it; 0: longer than they take to find Redis again.
	Patience time.Duration
	// Sweep is how often the log is read though nobody told that it has grown: Redis may
	// forget to tell. 0: 1 s.
	Sweep time.Duration
}

// Log is the log that a fleet has in Redis, and the state that it leads to. Its
// methods are safe for concurrent use.
type Log struct {
	config LogConfig
	redis  atomic.Pointer[redis.UniversalClient] // see reconnect
	keys   keys

	proposals chan *proposal
	grown     chan struct{} // has a value when the log is longer than this peer knows
	chores    []fsm.Command // of the goroutine that follows: to be proposed next
	recent    recent        // of the goroutine that follows
	empty     time.Time     // of the goroutine that follows: since when it knows the log to be
	long      atomic.Bool   // the log has to get a new base, by this peer
	contact   contact
	refusal   atomic.Pointer[error] // why Redis takes no writes; nil: it does
	conflicts atomic.Int64

	mu       sync.RWMutex // guards what follows, and what the observer keeps
	state    *fsm.State
	position position      // of the last entry that is in the state
	moved    chan struct{} // closed and replaced when the state is another
	since    time.Time     // it is, by this peer's clock
}

// keys are the names of what a fleet has in Redis. The braces have Redis Cluster
// keep all of it on one node.
type keys struct{ log, base, peers, leader, news, peer string }

func keysOf(fleet string) keys {
	prefix := "srsx:{" + fleet + "}:"
	return keys{
		log: prefix + "log", base: prefix + "base", peers: prefix + "peers", leader: prefix + "leader",
		news: prefix + "news", peer: prefix + "peer:",
	}
}

// keepFor is how long Redis keeps what no peer renews any more.
const keepFor = 24 * time.Hour

// OpenLog returns a log that waits for Run. It fails when Redis refuses it, and not
// when Redis does not answer yet.
func OpenLog(ctx context.Context, config LogConfig) (*Log, error) {
	config.Patience = cmp.Or(config.Patience, maxPause+500*time.Millisecond)
	config.Sweep = cmp.Or(config.Sweep, time.Second)
	l := &Log{
		config: config, keys: keysOf(config.Fleet),
		proposals: make(chan *proposal), grown: make(chan struct{}, 1),
		state: fsm.NewState(), moved: make(chan struct{}),
	}
	l.reconnect()
	l.grown <- struct{}{} // for all that this peer knows
	l.contact.lost(errors.New("not asked yet"))
	if err := l.greet(ctx); err != nil {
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

func (l *Log) close() { _ = l.client().Close() }

// Conflicts returns how many streams of this peer were found on another origin
// after Redis had lost placements.
func (l *Log) Conflicts() int64 { return l.conflicts.Load() }

// View shows the state as this peer has it, which stands still meanwhile.
func (l *Log) View(look func(*fsm.State)) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	look(l.state)
}

// Now returns the time that an entry would be given now. Redis gives it, and its
// clock may be another: what counts here is how long ago the last entry came.
func (l *Log) Now() time.Time {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.state.Now().Add(time.Since(l.since))
}

// Await returns when this peer has applied the entry at index.
func (l *Log) Await(ctx context.Context, index uint64) error {
	for {
		l.mu.RLock()
		applied, moved := l.state.Index(), l.moved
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

// Decisive returns nil when Redis is in reach and takes writes, else why not.
func (l *Log) Decisive() error {
	if refusal := l.refusal.Load(); refusal != nil {
		return fmt.Errorf("redis refuses writes: %w", *refusal)
	}
	return l.contact.err()
}
