// Package group is how peers work together beside the log, over Raft, over Redis or alone.
//
//   - A [Call] is a typed question to one peer, to many, or to the leader. table.go lists all calls.
//   - A [Group] knows which peers there are, and which are alive (members.go).
//   - A [Reporter] sends soft state to the leader, which keeps it in [Reports].
//
// Periodic work belongs to package jobs. State that must survive a leader belongs in the log.
package group

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"srsx/lb"
)

// Backend is what Raft or Redis does for a [Group]. A nil function behaves as at a single peer.
type Backend struct {
	// AskPeer sends a message to [Group.Answer] of another peer, by node ID.
	AskPeer func(ctx context.Context, id string, message []byte) ([]byte, error)
	// AskLeader sends a message to [Group.AnswerAsLeader] of the leader, which may be this peer.
	AskLeader func(ctx context.Context, message []byte) ([]byte, error)
	// AskVoters returns nil once [Group.AnswerAsVoter] has agreed at a majority of the voters.
	AskVoters func(ctx context.Context, message []byte) error

	// Live returns the other live peers. Each call to many peers uses it, so it must be cheap.
	Live func() []Member
	// Known returns the members in any state, with this peer.
	Known func() []Member
	// Holders returns the node IDs of the peers that hold one of the streams, or did so within some time.
	// complete is false if this peer has missed a part of that time.
	Holders func(within time.Duration, streams ...lb.Stream) (ids []string, complete bool)

	// Barrier returns when this peer has applied all entries that were committed before the call.
	Barrier func(ctx context.Context) error
	// Leads reports whether this peer is the leader, and can write to the log.
	Leads func() bool
}

// Group is this peer and the others. It is safe for concurrent use.
type Group struct {
	self     Member
	backend  atomic.Pointer[Backend]
	isShared atomic.Bool
	handlers sync.Map // of handler, by Name
	addrs    addrCache
}

// New returns the group of a single peer, which leads.
func New(id, name string) *Group {
	g := &Group{self: Member{ID: id, Name: name, State: Alive}}
	g.backend.Store(g.withDefaults(Backend{}))

	return g
}

// Connect gives the group its other peers. Call it before any part asks a question.
func (g *Group) Connect(b Backend) {
	g.backend.Store(g.withDefaults(b))
	g.isShared.Store(true)
}

func (g *Group) withDefaults(b Backend) *Backend {
	if b.AskPeer == nil {
		b.AskPeer = func(context.Context, string, []byte) ([]byte, error) { return nil, errors.New("no such peer") }
	}
	if b.AskLeader == nil {
		b.AskLeader = func(ctx context.Context, message []byte) ([]byte, error) {
			return g.AnswerAsLeader(ctx, g.self.ID, message)
		}
	}
	if b.AskVoters == nil {
		b.AskVoters = func(context.Context, []byte) error { return errors.ErrUnsupported }
	}

	if b.Live == nil {
		b.Live = func() []Member { return nil }
	}
	if b.Known == nil {
		b.Known = func() []Member { return append(b.Live(), g.self) }
	}
	if b.Holders == nil {
		b.Holders = func(time.Duration, ...lb.Stream) ([]string, bool) { return nil, false }
	}

	if b.Barrier == nil {
		b.Barrier = func(context.Context) error { return nil }
	}
	if b.Leads == nil {
		b.Leads = func() bool { return true }
	}

	return &b
}

// IsSingle reports whether this peer runs without Raft or Redis, so that no other peer can join it.
func (g *Group) IsSingle() bool { return !g.isShared.Load() }

// Leads reports whether this peer is the leader, and can write to the log.
func (g *Group) Leads() bool { return g.backend.Load().Leads() }

// Barrier returns when this peer has applied all entries that were committed before the call.
func (g *Group) Barrier(ctx context.Context) error { return g.backend.Load().Barrier(ctx) }
