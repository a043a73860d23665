package node

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/hashicorp/raft"
)

// Status is a peer's consensus state.
type Status struct {
	ID    string
	State string // leader, follower, candidate or shutdown
	Leadership
	Applied   uint64 // last entry in the state
	Committed uint64 // last entry known to be committed
	Last      uint64 // last entry in the log, or in a snapshot
	// LastContact is the last contact with the leader. It is zero on the leader.
	LastContact time.Time
	// LeaderlessSince is zero while a leader is known.
	LeaderlessSince time.Time
	Fenced          bool
	Halted          error // non-nil after an unreadable entry
}

// Status returns the current status.
func (n *Node) Status() Status {
	l, _ := n.leaders.get()
	s := Status{
		ID:              n.config.ID,
		State:           strings.ToLower(n.raft.State().String()),
		Leadership:      l,
		Committed:       n.raft.CommitIndex(),
		Last:            n.raft.LastIndex(),
		LeaderlessSince: n.leaders.leaderlessSince(),
		Fenced:          n.fenced.Load(),
	}
	s.Applied, s.Halted = n.machine.position()
	s.Committed = max(s.Committed, s.Applied)
	if renewed := n.renewed.Load(); renewed != nil {
		s.LastContact = *renewed // raft's last contact was with this peer itself
	} else if n.raft.State() != raft.Leader {
		s.LastContact = n.raft.LastContact()
	}
	return s
}

// Decisive returns nil if this peer can propose and knows a leader, or else the reason.
func (n *Node) Decisive() error {
	if err := n.unavailable(); err != nil {
		return err
	}
	if l, _ := n.leaders.get(); l.Leader == "" {
		return ErrNoLeader
	}
	return nil
}

// Position is a peer's replication progress.
type Position struct {
	Term    uint64
	Last    uint64 // index of its last log entry
	Applied uint64
	// Healthy means that it is neither fenced nor halted.
	Healthy bool
}

// Position asks a peer for its progress.
func (n *Node) Position(ctx context.Context, id string) (Position, error) {
	if id == n.config.ID {
		return n.position(), nil
	}
	reply, err := n.config.RPC.Call(ctx, id, kindPosition, nil)
	if err != nil {
		return Position{}, fmt.Errorf("ask %s for its position: %w", id, err)
	}
	d := &decoder{rest: reply}
	p := Position{Term: d.uvarint(), Last: d.uvarint(), Applied: d.uvarint(), Healthy: d.octet() == 1}
	if d.end() != nil {
		return Position{}, malformed("position", id)
	}
	return p, nil
}

func (n *Node) position() Position {
	applied, halted := n.machine.position()
	return Position{Term: n.raft.CurrentTerm(), Last: n.raft.LastIndex(), Applied: applied, Healthy: halted == nil && !n.fenced.Load()}
}

func (n *Node) handlePosition(context.Context, string, []byte) ([]byte, error) {
	p := n.position()
	return append(appendUvarints(nil, p.Term, p.Last, p.Applied), yesOrNo(p.Healthy)...), nil
}
