package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// leaderTransfer hands the leadership to another voter.
type leaderTransfer struct {
	self   string
	scale  func(time.Duration) time.Duration
	nameOf func(id string) string
	log    *slog.Logger

	raft      Consensus
	rpc       RPC
	leaders   *leaderTracker
	positions *positions
	available *availability
	futures   *pendingFutures

	succession *succession
	transfers  transfers
}

// transfer implements [Node.TransferLeadership].
func (t *leaderTransfer) transfer(ctx context.Context, id string) error {
	if err := t.available.check(); err != nil && !errors.Is(err, ErrHalted) {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	// The context from withLeader would cancel the call exactly when it succeeds.
	err := t.leaders.withLeader(ctx, func(_ context.Context, leader string) error {
		if leader == t.self {
			return t.transferAsLeader(ctx, id, onRequest)
		}
		d, err := call(ctx, t.rpc, leader, kindTransfer, appendBytes(appendBytes([]byte{opTransfer}, []byte(id)), nil))
		return cmp.Or(err, d.remoteErr())
	}, safeToRetry)
	if err != nil {
		return fmt.Errorf("transfer leadership to %s: %w", cmp.Or(t.nameOf(id), "another voter"), err)
	}
	return nil
}

// opTransfer starts a transfer request. The target's id and an unused string follow.
const opTransfer = 5

func (t *leaderTransfer) handleTransfer(ctx context.Context, from string, request []byte) ([]byte, error) {
	d := &decoder{rest: request}
	op := d.octet()
	id := d.text()
	_ = d.text()
	if d.end() != nil || op != opTransfer {
		return nil, malformed("transfer request", from)
	}
	return appendError(nil, t.transferAsLeader(ctx, id, onRequest)), nil
}

// maxTransferLag is how many entries the target may lag. Proposals wait while it catches up.
const maxTransferLag = 1024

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

const onRequest = "it was asked to hand over, or shuts down"

// transferAsLeader returns once this peer has stepped down.
func (t *leaderTransfer) transferAsLeader(ctx context.Context, id, reason string) error {
	if t.raft.State() != raft.Leader || t.available.fenced.Load() {
		return ErrNotLeader
	}
	if id != "" && !slices.ContainsFunc(serversOf(t.raft), func(s Server) bool { return s.ID == id }) {
		return ErrUnknownMember
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	to, err := t.transferTarget(ctx, id)
	if err != nil {
		return err
	}
	t.succession.note(t.raft.CurrentTerm(), reason)
	err = t.futures.await(ctx, func() raft.Future {
		return t.raft.LeadershipTransferToServer(raft.ServerID(to.ID), raft.ServerAddress(to.Addr))
	})
	if err != nil && t.raft.State() == raft.Leader {
		t.transfers.fail(to.ID)
		t.succession.note(0, "")
		return fmt.Errorf("hand over to %s: %w", t.nameOf(to.ID), err)
	}
	return nil
}

// transferTarget returns the eligible voter with the longest log. A non-empty id restricts the
// choice.
func (t *leaderTransfer) transferTarget(ctx context.Context, id string) (Server, error) {
	ctx, cancel := context.WithTimeout(ctx, t.scale(positionTimeout))
	defer cancel()
	type answer struct {
		server   Server
		position Position
		err      error
	}
	voters := votersOf(t.raft)
	answers := make(chan answer, len(voters))
	asked := 0
	term := t.raft.CurrentTerm()
	for _, s := range voters {
		wanted := id == "" || s.ID == id
		if s.ID == t.self || !wanted || !t.transfers.mayTry(term, s.ID) {
			continue
		}
		asked++
		go func() {
			p, err := t.positions.of(ctx, s.ID)
			answers <- answer{s, p, err}
		}()
	}
	best := answer{err: ErrNotFresh}
	for range asked {
		a := <-answers
		fresh := a.err == nil && a.position.Healthy && a.position.Last+maxTransferLag >= t.raft.LastIndex()
		better := best.err != nil || a.position.Last > best.position.Last
		if fresh && better {
			best = a
		}
	}
	return best.server, best.err
}
