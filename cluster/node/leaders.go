package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// Leadership is this peer's view of the leader.
type Leadership struct {
	Leader string // node id; empty if unknown
	Term   uint64
	// Established means that this peer leads and has applied all entries of earlier terms.
	Established bool
}

// leaderTracker publishes the current Leadership.
type leaderTracker struct {
	raft   Consensus
	fenced *atomic.Bool // a fenced peer knows no leader

	mu          sync.Mutex // guards all below
	current     Leadership
	established uint64        // the last term in which this peer was an established leader
	changed     chan struct{} // closed and replaced when current changes
	since       time.Time     // when the leader was lost; zero while there is one
}

// get also returns a channel that is closed at the next change.
func (l *leaderTracker) get() (Leadership, <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.current, l.changed
}

func (l *leaderTracker) leaderlessSince() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.since
}

// refresh reads the leader from raft. A non-zero argument marks that term as established.
func (l *leaderTracker) refresh(established uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.established = max(l.established, established)
	_, id := l.raft.LeaderWithID()
	leads := l.raft.State() == raft.Leader
	next := Leadership{Term: l.raft.CurrentTerm()}
	if !l.fenced.Load() {
		next.Leader = string(id)
		next.Established = leads && l.established == next.Term
	}
	if next == l.current {
		return
	}
	switch {
	case next.Leader != "":
		l.since = time.Time{}
	case l.since.IsZero():
		l.since = time.Now()
	}
	l.current = next
	close(l.changed)
	l.changed = make(chan struct{})
}

// await blocks until ok accepts the leadership or ctx ends.
func (l *leaderTracker) await(ctx context.Context, ok func(Leadership) bool) (Leadership, <-chan struct{}, error) {
	for {
		current, changed := l.get()
		if ok(current) {
			return current, changed, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return current, changed, ErrNoLeader
		}
	}
}

func (n *Node) isLeader() bool {
	l, _ := n.leaders.get()
	return l.Leader == n.config.ID
}

func hasLeader(l Leadership) bool { return l.Leader != "" }

// watchLeadership refreshes n.leaders. Raft blocks until its notifications are received, so this
// loop must not block and must run until raft shuts down.
func (n *Node) watchLeadership(ctx context.Context, leaderCh <-chan bool) {
	observations := make(chan raft.Observation, 1)
	observer := raft.NewObserver(observations, false, func(o *raft.Observation) bool {
		switch o.Data.(type) {
		case raft.LeaderObservation, raft.RaftState:
			return true
		default:
			return false
		}
	})
	n.raft.RegisterObserver(observer)
	defer n.raft.DeregisterObserver(observer)
	for {
		n.leaders.refresh(0)
		select {
		case leads := <-leaderCh:
			if leads {
				n.watching.Go(func() { n.establish(ctx) })
			}
		case <-observations:
		case <-n.down:
			return
		}
	}
}

// reportLeadership logs each change and calls Config.OnLeadership.
func (n *Node) reportLeadership(ctx context.Context) {
	var last Leadership
	for {
		l, _, err := n.leaders.await(ctx, func(l Leadership) bool { return l != last })
		if err != nil {
			return
		}
		last = l
		level := slog.LevelInfo
		if l.Leader == "" || (l.Leader == n.config.ID && !l.Established) {
			level = slog.LevelDebug // the election is not over
		}
		n.log.Log(ctx, level, "leadership changed", "leader", n.config.name(l.Leader), "term", l.Term, "established", l.Established)
		if n.config.OnLeadership != nil {
			n.config.OnLeadership(l)
		}
	}
}

// establish waits for a barrier in the new term. Until then, the leader's state may be stale.
func (n *Node) establish(ctx context.Context) {
	for n.raft.State() == raft.Leader {
		term := n.raft.CurrentTerm()
		if n.AwaitFuture(ctx, func() raft.Future { return n.raft.Barrier(requestTimeout) }) == nil {
			n.leaders.refresh(term)
			return
		}
		if !sleep(ctx, retryPause) {
			return
		}
	}
}

var errLeaderChanged = errors.New("leader changed")

// maxRetryPause bounds the backoff of withLeader. All peers retry a dead leader at the same time, and
// then its successor. A change of leader ends the pause.
const maxRetryPause = 250 * time.Millisecond

// withLeader calls do with the current leader and retries on retryable errors. It starts no attempt
// after requestTimeout. The context of do also ends when the leader changes.
func (n *Node) withLeader(ctx context.Context, do func(ctx context.Context, leader string) error, retryable func(error) bool) error {
	retrying, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	for pause := retryPause; ; pause = min(2*pause, maxRetryPause) {
		leader, changed, err := n.leaders.await(retrying, hasLeader)
		if err != nil {
			return fmt.Errorf("%w: %w", ErrNoLeader, context.Cause(retrying))
		}
		call, done := cancelOn(ctx, changed, errLeaderChanged)
		err = do(call, leader.Leader)
		done()
		if err == nil || !retryable(err) {
			return err
		}
		select {
		case <-changed:
			pause = retryPause / 2
		case <-time.After(pause):
		case <-retrying.Done():
			return fmt.Errorf("%w: %w", ErrNoLeader, err)
		}
		if refused := n.unavailable(); refused != nil {
			return refused
		}
	}
}

// awaitEstablished returns the term once this peer is an established leader, or ErrNotLeader.
func (n *Node) awaitEstablished(ctx context.Context) (term uint64, err error) {
	l, _, err := n.leaders.await(ctx, func(l Leadership) bool { return l.Established || l.Leader != n.config.ID })
	switch {
	case err != nil:
		return 0, err
	case !l.Established:
		return 0, ErrNotLeader
	default:
		return l.Term, nil
	}
}
