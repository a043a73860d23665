// Package grouptest connects groups in memory.
package grouptest

import (
	"context"
	"errors"

	"srsx/lb/group"
)

// Peer answers a message, as [group.Group.Answer] does.
type Peer func(message []byte) ([]byte, error)

// Silent is a peer that does not answer.
func Silent([]byte) ([]byte, error) { return nil, errors.New("timeout") }

// Saying returns a peer that gives one answer to every question.
func Saying(answer string) Peer {
	return func([]byte) ([]byte, error) { return []byte(answer), nil }
}

// With returns the group of a peer, and asks the others by name. Names are also node IDs. The map may have the
// peer itself, and may change between calls.
func With(name string, peers map[string]Peer) *group.Group {
	g := group.New(name, name)
	g.Connect(Backend(name, peers))

	return g
}

// Backend returns the backend of [With].
func Backend(name string, peers map[string]Peer) group.Backend {
	return group.Backend{
		AskPeer: func(_ context.Context, id string, message []byte) ([]byte, error) {
			if peers[id] == nil {
				return Silent(message)
			}

			return peers[id](message)
		},
		Live: func() (live []group.Member) {
			for other := range peers {
				if other != name {
					live = append(live, group.Member{ID: other, Name: other, State: group.Alive})
				}
			}

			return live
		},
	}
}

// Mesh returns groups that reach each other.
func Mesh(names ...string) (groups []*group.Group) {
	peers := make(map[string]Peer)
	for _, name := range names {
		g := With(name, peers)
		peers[name] = g.Answer
		groups = append(groups, g)
	}

	return groups
}
