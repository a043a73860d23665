package replicated

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/jobs"
)

// Node is this peer's access to the shared log; see node.Node.
type Node interface {
	// Propose returns the results of commands once they are committed and
	// applied on this peer.
	Propose(ctx context.Context, commands ...fsm.Command) ([]fsm.Result, error)
	// Await returns when this peer has applied the entry at index.
	Await(ctx context.Context, index uint64) error
	// View calls read with this peer's state. No entry is applied during the call.
	View(read func(*fsm.State))
	// Now returns the timestamp that an entry would get now.
	Now() time.Time
	// Decisive returns nil if a leader is reachable, or the reason why not.
	Decisive() error
}

// sharedLog is the [Node] and the way to its leader, for callers that may come before Run or after Close.
type sharedLog struct {
	group    *group.Group
	node     atomic.Pointer[Node] // nil before Run
	lifetime context.Context      //nolint:containedctx // ends with Close
	// standalone means that this peer has the log to itself. The log then never waits, so the peer places
	// and reconciles synchronously and not in batches.
	standalone bool
}

func (s *sharedLog) isClosed() bool { return s.lifetime.Err() != nil }

// running returns the node. Errors match lb.ErrClosed or lb.ErrUndecided.
func (s *sharedLog) running() (Node, error) {
	if s.isClosed() {
		return nil, lb.ErrClosed
	}

	if n := s.node.Load(); n != nil {
		return *n, nil
	}

	return nil, fmt.Errorf("%w: the peer is starting", lb.ErrUndecided)
}

// Decisive implements lb.Balancer.
func (s *sharedLog) Decisive() error {
	node, err := s.running()
	if err != nil {
		return err
	}

	if err := node.Decisive(); err != nil {
		return undecided(err)
	}

	return nil
}

// propose commits commands in one entry, and returns the error of the first.
func (s *sharedLog) propose(ctx context.Context, commands ...fsm.Command) error {
	node, err := s.running()
	if err != nil {
		return err
	}

	results, err := node.Propose(ctx, commands...)
	if err != nil {
		return undecided(err)
	}

	return translate(results[0].Err)
}

// proposeSetting is propose for a command whose repetition gives the same answer. It tries once more if the leader
// is lost meanwhile. If that fails too, the first error tells whether the command may have been applied.
func (s *sharedLog) proposeSetting(ctx context.Context, command fsm.Command) error {
	hadLeader := s.Decisive() == nil
	began := time.Now()

	first := s.propose(ctx, command)
	if !errors.Is(first, lb.ErrUndecided) || !hadLeader || time.Since(began) > requestTimeout {
		return first
	}

	err := s.propose(ctx, command)
	if errors.Is(err, lb.ErrUndecided) {
		return first
	}

	return err
}

// untilClosed returns a context that also ends with Close.
func (s *sharedLog) untilClosed(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(s.lifetime, cancel) //nolint:contextcheck // either context ends it

	return ctx, func() {
		stop()
		cancel()
	}
}

// wait receives from c. It returns false if ctx ends or the balancer is closed first.
func (s *sharedLog) wait(ctx context.Context, c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	case <-ctx.Done():
		return false
	case <-s.lifetime.Done():
		return false
	}
}

// sleep is like wait, for a duration.
func (s *sharedLog) sleep(ctx context.Context, d time.Duration) bool {
	ctx, cancel := s.untilClosed(ctx)
	defer cancel()

	return jobs.Sleep(ctx, d)
}

// proposeWithTimeout is for background work, whose context has no deadline.
func proposeWithTimeout(ctx context.Context, node Node, commands ...fsm.Command) ([]fsm.Result, error) {
	if len(commands) == 0 {
		return nil, nil
	}

	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	return node.Propose(ctx, commands...)
}

func appliedIndex(node Node) (index uint64) {
	node.View(func(s *fsm.State) { index = s.Index() })
	return index
}
