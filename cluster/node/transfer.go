package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/hashicorp/raft"

	"srsx/cluster/internal/async"
	"srsx/fsm/wire"
)

// leaderTransfer hands the leadership to another voter.
type leaderTransfer struct {
	*core

	failed sync.Map // its keys are attempts
}

// TransferLeadership makes the given voter the leader, or the most up-to-date one if id is empty.
// Any peer may call it. ErrNotFresh means that the voter lags or does not answer.
func (t *leaderTransfer) TransferLeadership(ctx context.Context, id string) error {
	if err := t.unavailable(); err != nil && !errors.Is(err, ErrHalted) {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	// The context from withLeader would cancel the call exactly when it succeeds.
	err := t.leaders.withLeader(ctx, func(_ context.Context, leader string) error {
		if leader == t.self {
			return t.transferAsLeader(ctx, id, onRequest)
		}
		d, err := call(ctx, t.rpc, leader, kindTransfer, wire.AppendBytes(wire.AppendBytes([]byte{opTransfer}, id), ""))
		return cmp.Or(err, remoteErr(d))
	}, safeToRetry)
	if err != nil {
		return fmt.Errorf("transfer leadership to %s: %w", cmp.Or(t.config.name(id), "another voter"), err)
	}
	return nil
}

// opTransfer starts a transfer request. The target's id and an unused string follow.
const opTransfer = 5

func (t *leaderTransfer) handleTransfer(ctx context.Context, from string, request []byte) ([]byte, error) {
	d := &wire.Reader{Rest: request}
	op := d.Byte()
	id := d.Text()
	_ = d.Text()
	if d.End() != nil || op != opTransfer {
		return nil, malformed("transfer request", from)
	}
	return appendError(nil, t.transferAsLeader(ctx, id, onRequest)), nil
}

// maxTransferLag is how many entries the target may lag. Proposals wait while it catches up.
const maxTransferLag = 1024

// attempt is a transfer to a server in a term. A second one to a hanging server blocks raft and every proposal
// forever (hashicorp/raft#696).
type attempt struct {
	term uint64
	to   string
}

func (t *leaderTransfer) mayTry(term uint64, id string) bool {
	_, hasFailed := t.failed.Load(attempt{term, id})
	return !hasFailed
}

const onRequest = "it was asked to hand over, or shuts down"

// transferAsLeader returns once this peer has stepped down.
func (t *leaderTransfer) transferAsLeader(ctx context.Context, id, reason string) error {
	if t.raft.State() != raft.Leader || t.fenced.Load() {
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
	err = t.AwaitFuture(ctx, func() raft.Future {
		return t.raft.LeadershipTransferToServer(raft.ServerID(to.ID), raft.ServerAddress(to.Addr))
	})
	if err != nil && t.raft.State() == raft.Leader {
		t.failed.Store(attempt{t.raft.CurrentTerm(), to.ID}, nil)
		t.succession.note(0, "")
		return fmt.Errorf("hand over to %s: %w", t.config.name(to.ID), err)
	}
	return nil
}

// transferTarget returns the eligible voter with the longest log. A non-empty id restricts the
// choice.
func (t *leaderTransfer) transferTarget(ctx context.Context, id string) (Server, error) {
	ctx, cancel := context.WithTimeout(ctx, t.config.scale(positionTimeout))
	defer cancel()

	term := t.raft.CurrentTerm()
	candidates := slices.DeleteFunc(votersOf(t.raft), func(s Server) bool {
		return s.ID == t.self || cmp.Or(id, s.ID) != s.ID || !t.mayTry(term, s.ID)
	})

	var best Server
	var longest uint64
	for s, p := range async.FanOut(candidates, func(s Server) (Server, Position) {
		p, _ := t.Position(ctx, s.ID) // one that is silent is not healthy
		return s, p
	}) {
		fresh := p.Healthy && p.Last+maxTransferLag >= t.raft.LastIndex()
		better := best.ID == "" || p.Last > longest
		if fresh && better {
			best = s
			longest = p.Last
		}
	}

	if best.ID == "" {
		return best, ErrNotFresh
	}
	return best, nil
}
