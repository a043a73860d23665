package cluster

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
	if err := n.refused(); err != nil && !errors.Is(err, ErrHalted) {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	// The context from tryLeaders would cancel the call exactly when it succeeds.
	err := n.tryLeaders(ctx, func(_ context.Context, leader string) error {
		if leader == n.config.ID {
			return n.transferHere(ctx, id)
		}
		m, err := n.call(ctx, leader, kindChange, appendBytes(appendBytes([]byte{opTransfer}, []byte(id)), nil))
		return cmp.Or(err, m.problem())
	}, refusedWhole)
	if err != nil {
		return fmt.Errorf("transfer leadership to %s: %w", id, err)
	}
	return nil
}

// opTransfer starts a transfer request. The target's id and an unused string follow.
const opTransfer = 5

func (n *Node) answerChange(ctx context.Context, from string, request []byte) ([]byte, error) {
	m := &message{rest: request}
	op, id, _ := m.octet(), m.text(), m.text()
	if m.end() != nil || op != opTransfer {
		return nil, malformed("transfer request", from)
	}
	return appendError(nil, n.transferHere(ctx, id)), nil
}

// freshLag is how many entries behind the leader a server may be to take over:
// it has to get them all while nobody's proposals are taken.
const freshLag = 1024

// positionTimeout bounds how long a server may take to say how far it is, see
// Config.stretch.
const positionTimeout = 250 * time.Millisecond

// transfers remembers to whom leadership could not be handed over in this term.
// A second transfer to a server that hangs would block in hashicorp/raft for
// ever, and with it every proposal (issue 696 there).
type transfers struct {
	mu     sync.Mutex
	term   uint64
	failed []string
}

func (t *transfers) mayTry(term uint64, id string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.term != term {
		t.term, t.failed = term, nil
	}
	return !slices.Contains(t.failed, id)
}

func (t *transfers) fail(id string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.failed = append(t.failed, id)
}

// transferHere hands leadership to the given voter, or to the freshest. It
// returns once this peer does not lead any more.
func (n *Node) transferHere(ctx context.Context, id string) error {
	if n.raft.State() != raft.Leader || n.fenced.Load() {
		return ErrNotLeader
	}
	if id != "" && !slices.ContainsFunc(n.Servers(), func(s Server) bool { return s.ID == id }) {
		return ErrUnknownMember
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	to, err := n.freshest(ctx, id)
	if err != nil {
		return err
	}
	err = n.Answered(ctx, func() raft.Future {
		return n.raft.LeadershipTransferToServer(raft.ServerID(to.ID), raft.ServerAddress(to.Addr))
	})
	if err != nil && n.raft.State() == raft.Leader {
		n.transfers.fail(to.ID)
		return fmt.Errorf("hand over to %s: %w", to.ID, err)
	}
	return nil
}

// freshest returns the voter, other than this peer, that is furthest among those
// that may take over; or the given one, if it may.
func (n *Node) freshest(ctx context.Context, id string) (Server, error) {
	ctx, cancel := context.WithTimeout(ctx, n.config.stretch(positionTimeout))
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
		if s.ID == n.config.ID || id != "" && s.ID != id || !n.transfers.mayTry(term, s.ID) {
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
		fresh := a.err == nil && a.position.Healthy && a.position.Last+freshLag >= n.raft.LastIndex()
		if fresh && (best.err != nil || a.position.Last > best.position.Last) {
			best = a
		}
	}
	return best.server, best.err
}

// stepAside hands leadership over when this peer is halted: it still counts and
// stores for the others, but can neither answer nor propose. When all are halted
// at the same entry, none is fit to take over, and it stays.
func (n *Node) stepAside(ctx context.Context) {
	if _, halted := n.machine.position(); halted == nil || n.raft.State() != raft.Leader {
		return
	}
	if err := n.transferHere(ctx, ""); err != nil && ctx.Err() == nil {
		n.log.WarnContext(ctx, "leads although halted", "err", err)
	}
}
