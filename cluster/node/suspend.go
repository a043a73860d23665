package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"srsx/fsm/wire"
)

// A kindSuspend request has the replica's term, its commit index, and 1 to start or renew a
// suspension or 0 to end it. The reply is an error or 0.

// maxSuspendLag is how many entries a replica may lag when its suspension starts. It is far below
// the log that a snapshot leaves, so no snapshot is on its way to a replica that fetches.
const maxSuspendLag = 1024

var (
	errLagging = errors.New("the replica lags")
	errDirect  = errors.New("the leader replicates to this member itself")
)

// suspensions is the leader's record of the replicas that fetch the log from a parent.
type suspensions struct {
	ttl time.Duration

	mu     sync.Mutex // guards all below, and the fields of each suspension
	byID   map[string]*suspension
	direct []string // see Node.KeepDirect
}

type suspension struct {
	term    uint64
	reached uint64 // the replica's commit index
	due     uint64 // the leader's commit index at the last renewal; the next one must have reached it
	expiry  *time.Timer
	ended   chan struct{}
}

// renew starts or extends a suspension. A replica that has not kept up for one interval loses it,
// whatever the cause: a slow parent, or one that is cut off from the rest.
func (s *suspensions) renew(id string, term, reached, committed uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if old := s.byID[id]; old != nil && old.term != term {
		s.endLocked(id, 0)
	}
	current := s.byID[id]
	switch {
	case slices.Contains(s.direct, id):
		return errDirect
	case current == nil && reached+maxSuspendLag < committed, current != nil && reached < current.due:
		s.endLocked(id, reached)
		return errLagging
	case current == nil:
		current = &suspension{term: term, ended: make(chan struct{})}
		current.expiry = time.AfterFunc(s.ttl, func() { s.end(id, 0) })
		s.byID[id] = current
	default:
		current.expiry.Reset(s.ttl)
	}
	current.reached = reached
	current.due = committed
	return nil
}

// end resumes the replication to a replica, if it is suspended. reached is its commit index, or 0.
func (s *suspensions) end(id string, reached uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.endLocked(id, reached)
}

func (s *suspensions) endLocked(id string, reached uint64) {
	if current := s.byID[id]; current != nil {
		delete(s.byID, id)
		current.reached = max(current.reached, reached)
		current.expiry.Stop()
		close(current.ended)
	}
}

// wait blocks while a replica is suspended in term, or until closing. It returns the commit index
// that the replica has then reported, or 0 if it was not suspended.
func (s *suspensions) wait(id string, term uint64, closing <-chan struct{}) (reached uint64) {
	s.mu.Lock()
	current := s.byID[id]
	s.mu.Unlock()
	if current == nil || current.term != term {
		return 0
	}
	select {
	case <-current.ended:
	case <-closing:
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return current.reached
}

// keepDirect implements [Node.KeepDirect].
func (s *suspensions) keepDirect(ids []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.direct = ids
	for _, id := range ids {
		s.endLocked(id, 0)
	}
}

func (s *treeServer) handleSuspend(_ context.Context, from string, request []byte) ([]byte, error) {
	d := &wire.Reader{Rest: request}
	term := d.Uint()
	reached := d.Uint()
	renews := d.Uint() == 1
	if d.End() != nil {
		return nil, malformed("request for a suspension", from)
	}
	committed := s.raft.CommitIndex()
	reached = min(reached, committed)
	var err error
	switch {
	case s.unavailable() != nil || s.raft.State() != raft.Leader || s.raft.CurrentTerm() != term:
		err = ErrNotLeader
	case !hasSuffrage(s.raft, from, raft.Nonvoter):
		err = errDirect
	case renews:
		return appendError(nil, s.transport.suspensions.renew(from, term, reached, committed)), nil
	}
	s.transport.suspensions.end(from, reached)
	return appendError(nil, err), nil
}

// renewSuspension is the replica's side. It fails if the leader refuses or is silent.
func (t *treeFollower) renewSuspension(ctx context.Context, leader Leadership) error {
	if err := t.unavailable(); err != nil {
		return err
	}
	if err := t.askSuspension(ctx, leader, 1); err != nil {
		return fmt.Errorf("suspend replication: %w", err)
	}
	t.renewed.Store(new(time.Now()))
	return nil
}

// endSuspension spares this replica the wait for suspensionTTL.
func (t *treeFollower) endSuspension(ctx context.Context, leader Leadership) {
	_ = t.askSuspension(ctx, leader, 0) // otherwise it expires
	t.renewed.Store(nil)
}

func (t *treeFollower) askSuspension(ctx context.Context, leader Leadership, renews uint64) error {
	ctx, cancel := context.WithTimeout(ctx, t.config.scale(renewInterval))
	defer cancel()
	reply, err := t.rpc.Call(ctx, leader.Leader, kindSuspend, wire.AppendUints(nil, leader.Term, t.raft.CommitIndex(), renews))
	return cmp.Or(err, remoteErr(&wire.Reader{Rest: reply}))
}
