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
)

// TransferLeadership makes the given voter the leader, or the most up-to-date one if id is empty.
// Any peer may call it. ErrNotFresh means that the voter lags or does not answer.
func (n *Node) TransferLeadership(ctx context.Context, id string) error {
	if err := n.unavailable(); err != nil && !errors.Is(err, ErrHalted) {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	// The context from withLeader would cancel the call exactly when it succeeds.
	err := n.withLeader(ctx, func(_ context.Context, leader string) error {
		if leader == n.config.ID {
			return n.transferAsLeader(ctx, id)
		}
		d, err := n.call(ctx, leader, kindTransfer, appendBytes(appendBytes([]byte{opTransfer}, []byte(id)), nil))
		return cmp.Or(err, d.remoteErr())
	}, safeToRetry)
	if err != nil {
		return fmt.Errorf("transfer leadership to %s: %w", cmp.Or(n.config.name(id), "another voter"), err)
	}
	return nil
}

// opTransfer starts a transfer request. The target's id and an unused string follow.
const opTransfer = 5

func (n *Node) handleTransfer(ctx context.Context, from string, request []byte) ([]byte, error) {
	d := &decoder{rest: request}
	op := d.octet()
	id := d.text()
	_ = d.text()
	if d.end() != nil || op != opTransfer {
		return nil, malformed("transfer request", from)
	}
	return appendError(nil, n.transferAsLeader(ctx, id)), nil
}

// maxTransferLag is how many entries the target may lag. Proposals wait while it catches up.
const maxTransferLag = 1024

// positionTimeout bounds a Position call, before Config.Multiplier applies.
const positionTimeout = 250 * time.Millisecond

// transfers records the failed transfers of this term. A second transfer to a hanging server blocks
// raft and every proposal forever (hashicorp/raft#696).
type transfers struct {
	mu     sync.Mutex
	term   uint64
	failed []string
}

func (t *transfers) mayTry(term uint64, id string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.term != term {
		t.term = term
		t.failed = nil
	}
	return !slices.Contains(t.failed, id)
}

func (t *transfers) fail(id string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.failed = append(t.failed, id)
}

// transferAsLeader returns once this peer has stepped down.
func (n *Node) transferAsLeader(ctx context.Context, id string) error {
	if n.raft.State() != raft.Leader || n.fenced.Load() {
		return ErrNotLeader
	}
	if id != "" && !slices.ContainsFunc(n.Servers(), func(s Server) bool { return s.ID == id }) {
		return ErrUnknownMember
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	to, err := n.transferTarget(ctx, id)
	if err != nil {
		return err
	}
	err = n.AwaitFuture(ctx, func() raft.Future {
		return n.raft.LeadershipTransferToServer(raft.ServerID(to.ID), raft.ServerAddress(to.Addr))
	})
	if err != nil && n.raft.State() == raft.Leader {
		n.transfers.fail(to.ID)
		return fmt.Errorf("hand over to %s: %w", n.config.name(to.ID), err)
	}
	return nil
}

// transferTarget returns the eligible voter with the longest log. A non-empty id restricts the
// choice.
func (n *Node) transferTarget(ctx context.Context, id string) (Server, error) {
	ctx, cancel := context.WithTimeout(ctx, n.config.scale(positionTimeout))
	defer cancel()
	type answer struct {
		server   Server
		position Position
		err      error
	}
	voters := n.voters()
	answers := make(chan answer, len(voters))
	asked := 0
	term := n.raft.CurrentTerm()
	for _, s := range voters {
		if s.ID == n.config.ID || (id != "" && s.ID != id) || !n.transfers.mayTry(term, s.ID) {
			continue
		}
		asked++
		go func() {
			p, err := n.Position(ctx, s.ID)
			answers <- answer{s, p, err}
		}()
	}
	best := answer{err: ErrNotFresh}
	for range asked {
		a := <-answers
		fresh := a.err == nil && a.position.Healthy && a.position.Last+maxTransferLag >= n.raft.LastIndex()
		if fresh && (best.err != nil || a.position.Last > best.position.Last) {
			best = a
		}
	}
	return best.server, best.err
}

// stepDownIfHalted transfers leadership, because a halted peer can neither answer nor propose. If
// all peers are halted, it stays the leader.
func (n *Node) stepDownIfHalted(ctx context.Context) {
	if _, halted := n.machine.position(); halted == nil || n.raft.State() != raft.Leader {
		return
	}
	if err := n.transferAsLeader(ctx, ""); err != nil && ctx.Err() == nil {
		n.log.WarnContext(ctx, "halted leader cannot step down", "err", err)
	}
}
