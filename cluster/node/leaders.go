package node

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"srsx/lb/jobs"
)

// Leadership is this peer's view of the leader.
type Leadership struct {
	Leader string // node id; empty if unknown
	Term   uint64
	// Established means that this peer leads and has applied all entries of earlier terms.
	Established bool
}

// leaderTracker publishes the current Leadership. A fenced peer knows no leader.
type leaderTracker struct {
	*core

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

func (l *leaderTracker) isLeader() bool {
	current, _ := l.get()
	return current.Leader == l.self
}

func hasLeader(l Leadership) bool { return l.Leader != "" }

// watch keeps the tracker up to date. Raft blocks until its notifications are received, so this
// loop must not block and must run until raft shuts down.
func (l *leaderTracker) watch(ctx context.Context, leaderCh <-chan bool, down <-chan struct{}) {
	var establishing sync.WaitGroup
	defer establishing.Wait()
	observations := make(chan raft.Observation, 1)
	observer := raft.NewObserver(observations, false, func(o *raft.Observation) bool {
		switch o.Data.(type) {
		case raft.LeaderObservation, raft.RaftState:
			return true
		default:
			return false
		}
	})
	l.raft.RegisterObserver(observer)
	defer l.raft.DeregisterObserver(observer)
	for {
		l.refresh(0)
		select {
		case leads := <-leaderCh:
			if leads {
				establishing.Go(func() { l.establish(ctx) })
			}
		case <-observations:
		case <-down:
			return
		}
	}
}

// establish waits for a barrier in the new term. Until then, the leader's state may be stale.
func (l *leaderTracker) establish(ctx context.Context) {
	for l.raft.State() == raft.Leader {
		term := l.raft.CurrentTerm()
		if l.AwaitFuture(ctx, func() raft.Future { return l.raft.Barrier(requestTimeout) }) == nil {
			l.refresh(term)
			return
		}
		if !jobs.Sleep(ctx, retryPause) {
			return
		}
	}
}

var errLeaderChanged = errors.New("leader changed")

// withLeader calls do with the current leader and retries on retryable errors. It starts no attempt
// after requestTimeout. The context of do also ends when the leader changes.
func (l *leaderTracker) withLeader(ctx context.Context, do func(ctx context.Context, leader string) error, retryable func(error) bool) error {
	retrying, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	backoff := jobs.Backoff{Min: retryPause, Max: maxRetryPause}
	for {
		leader, changed, err := l.await(retrying, hasLeader)
		if err != nil {
			return fmt.Errorf("%w: %w", ErrNoLeader, context.Cause(retrying))
		}
		attempt, done := cancelOn(ctx, changed, errLeaderChanged)
		err = do(attempt, leader.Leader)
		done()
		if err == nil || !retryable(err) {
			return err
		}
		select {
		case <-changed:
			backoff.Reset()
		case <-time.After(backoff.Next()):
		case <-retrying.Done():
			return fmt.Errorf("%w: %w", ErrNoLeader, err)
		}
		refused := l.unavailable()
		if refused != nil {
			return refused
		}
	}
}

// awaitEstablished returns the term once this peer is an established leader, or ErrNotLeader.
func (l *leaderTracker) awaitEstablished(ctx context.Context) (term uint64, err error) {
	current, _, err := l.await(ctx, func(c Leadership) bool { return c.Established || c.Leader != l.self })
	switch {
	case err != nil:
		return 0, err
	case !current.Established:
		return 0, ErrNotLeader
	default:
		return current.Term, nil
	}
}
