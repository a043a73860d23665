package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// Leadership says who leads, as far as this peer knows.
type Leadership struct {
	Leader string // id; "": nobody known
	Term   uint64 // in which that was learnt
	// Established means that this peer leads, and has applied all that was
	// agreed before its term.
	Established bool
}

// leaders tracks the current leader.
type leaders struct {
	raft   Consensus
	fenced *atomic.Bool // a fenced peer knows no leader

	mu          sync.Mutex // guards all below
	current     Leadership
	established uint64        // the last term in which this peer was an established leader
	changed     chan struct{} // closed and replaced when current changes
	since       time.Time     // when the leader was lost; zero while there is one
}

// now returns who leads and a channel that is closed when that changes.
func (l *leaders) now() (Leadership, <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.current, l.changed
}

// leaderless returns since when nobody leads; zero: somebody does.
func (l *leaders) leaderless() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.since
}

// refresh reads the leader from raft. A non-zero argument marks that term as established.
func (l *leaders) refresh(established uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.established = max(l.established, established)
	_, id := l.raft.LeaderWithID()
	leads := l.raft.State() == raft.Leader
	next := Leadership{Term: l.raft.CurrentTerm()}
	if !l.fenced.Load() {
		next.Leader, next.Established = string(id), leads && l.established == next.Term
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

// await waits until ok accepts who leads, or ctx is done.
func (l *leaders) await(ctx context.Context, ok func(Leadership) bool) (Leadership, <-chan struct{}, error) {
	for {
		current, changed := l.now()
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
	l, _ := n.leaders.now()
	return l.Leader == n.config.ID
}

func somebody(l Leadership) bool { return l.Leader != "" }

// watchLeadership keeps n.leaders up to date and has tellLeadership know. Raft
// blocks until its notices are taken: nothing here waits, and it goes on until
// raft has been told to stop.
func (n *Node) watchLeadership(ctx context.Context, led <-chan bool) {
	poke := make(chan raft.Observation, 1)
	observer := raft.NewObserver(poke, false, func(o *raft.Observation) bool {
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
		case leads := <-led:
			if leads {
				n.watching.Go(func() { n.establish(ctx) })
			}
		case <-poke:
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
		n.log.InfoContext(ctx, "leadership changed", "leader", l.Leader, "term", l.Term, "established", l.Established)
		if n.config.OnLeadership != nil {
			n.config.OnLeadership(l)
		}
	}
}

// establish waits until an entry of this peer's term is committed and all before
// it are applied here: until then its state may be that of a former leader's.
func (n *Node) establish(ctx context.Context) {
	for n.raft.State() == raft.Leader {
		term := n.raft.CurrentTerm()
		if n.Answered(ctx, func() raft.Future { return n.raft.Barrier(requestTimeout) }) == nil {
			n.leaders.refresh(term)
			return
		}
		if !sleep(ctx, retryPause) {
			return
		}
	}
}

var errLeaderChanged = errors.New("leader changed meanwhile")

// tryLeaders calls do with the leader until it returns nil or an error that is
// not worth another try, or Config.Timeout has passed and do is not under way. The
// context of do also ends when the leader changes.
func (n *Node) tryLeaders(ctx context.Context, do func(ctx context.Context, leader string) error, again func(error) bool) error {
	patience, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	for {
		leader, changed, err := n.leaders.await(patience, somebody)
		if err != nil {
			return fmt.Errorf("%w: %w", ErrNoLeader, context.Cause(patience))
		}
		call, done := until(ctx, changed, errLeaderChanged)
		err = do(call, leader.Leader)
		done()
		if err == nil || !again(err) {
			return err
		}
		select {
		case <-changed:
		case <-time.After(retryPause):
		case <-patience.Done():
			return fmt.Errorf("%w: %w", ErrNoLeader, err)
		}
		if refused := n.refused(); refused != nil {
			return refused
		}
	}
}

// awaitEstablished waits until this peer leads with all applied that was agreed
// before, and returns its term. ErrNotLeader: somebody else leads.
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
