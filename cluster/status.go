package cluster

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/hashicorp/raft"
)

// Status is how a peer stands in the cluster.
type Status struct {
	ID    string
	State string // leader, follower, candidate or shutdown
	Leadership
	Applied   uint64 // last entry in the state
	Committed uint64 // last entry known to be agreed
	Last      uint64 // last entry in the log, or in a snapshot
	// LastContact is when the leader was heard last; zero: never, or it is us.
	LastContact time.Time
	// LeaderlessSince is since when nobody is known to lead; zero: somebody is.
	LeaderlessSince time.Time
	Fenced          bool
	Halted          error // why no entry is applied any more; nil: they are
}

// Status returns how this peer stands now.
func (n *Node) Status() Status {
	l, _ := n.leaders.now()
	s := Status{
		ID:              n.config.ID,
		State:           strings.ToLower(n.raft.State().String()),
		Leadership:      l,
		Committed:       n.raft.CommitIndex(),
		Last:            n.raft.LastIndex(),
		LeaderlessSince: n.leaders.leaderless(),
		Fenced:          n.fenced.Load(),
	}
	s.Applied, s.Halted = n.machine.position()
	s.Committed = max(s.Committed, s.Applied)
	if n.raft.State() != raft.Leader {
		s.LastContact = n.raft.LastContact()
	}
	return s
}

// Decisive returns nil when something new can be agreed as far as this peer
// knows, else why not.
func (n *Node) Decisive() error {
	if err := n.refused(); err != nil {
		return err
	}
	if l, _ := n.leaders.now(); l.Leader == "" {
		return ErrNoLeader
	}
	return nil
}

// Position is how far a peer is.
type Position struct {
	Term    uint64 // the latest it knows of
	Last    uint64 // index of its last log entry
	Applied uint64
	// Healthy means that it is neither fenced nor halted.
	Healthy bool
}

// Position asks a peer how far it is.
func (n *Node) Position(ctx context.Context, id string) (Position, error) {
	if id == n.config.ID {
		return n.position(), nil
	}
	reply, err := n.config.RPC.Call(ctx, id, kindPosition, nil)
	if err != nil {
		return Position{}, fmt.Errorf("ask %s for its position: %w", id, err)
	}
	m := &message{rest: reply}
	p := Position{Term: m.uvarint(), Last: m.uvarint(), Applied: m.uvarint(), Healthy: m.octet() == 1}
	if m.end() != nil {
		return Position{}, malformed("position", id)
	}
	return p, nil
}

func (n *Node) position() Position {
	applied, halted := n.machine.position()
	return Position{Term: n.raft.CurrentTerm(), Last: n.raft.LastIndex(), Applied: applied, Healthy: halted == nil && !n.fenced.Load()}
}

func (n *Node) answerPosition(context.Context, string, []byte) ([]byte, error) {
	p := n.position()
	return append(appendUvarints(nil, p.Term, p.Last, p.Applied), yesOrNo(p.Healthy)...), nil
}
