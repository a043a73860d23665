package node

import (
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
		ID:              n.self,
		State:           strings.ToLower(n.raft.State().String()),
		Leadership:      l,
		Committed:       n.raft.CommitIndex(),
		Last:            n.raft.LastIndex(),
		LeaderlessSince: n.leaders.leaderlessSince(),
		Fenced:          n.fenced.Load(),
	}
	s.Applied, s.Halted = n.machine.position()
	s.Committed = max(s.Committed, s.Applied)
	if renewed := n.tree.renewed.Load(); renewed != nil {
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
