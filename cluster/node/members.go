package node

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"
)

// Server is a member of raft's configuration.
type Server struct {
	ID    string
	Addr  string // must not change: raft 1.8.0 reads it without a lock
	Voter bool   // otherwise a replica
}

// Servers returns the members, by the latest configuration in this peer's log.
func (n *Node) Servers() []Server { return serversOf(n.raft) }

func serversOf(r Consensus) []Server {
	members := r.GetConfiguration().Configuration().Servers
	servers := slices.Grow([]Server(nil), len(members))
	for _, s := range members {
		servers = append(servers, Server{ID: string(s.ID), Addr: string(s.Address), Voter: s.Suffrage == raft.Voter})
	}
	return servers
}

// hasSuffrage reports whether id is a member of that kind.
func hasSuffrage(r Consensus, id string, suffrage raft.ServerSuffrage) bool {
	return slices.ContainsFunc(r.GetConfiguration().Configuration().Servers, func(s raft.Server) bool {
		return string(s.ID) == id && s.Suffrage == suffrage
	})
}

// Bootstrap creates a cluster of servers, which must include this peer as a voter, and starts its first
// election. It returns ErrHasState if the peer has a log or a snapshot.
func (n *Node) Bootstrap(ctx context.Context, servers []Server) error {
	var c raft.Configuration
	for _, s := range servers {
		member := raft.Server{ID: raft.ServerID(s.ID), Address: raft.ServerAddress(s.Addr)}
		if !s.Voter {
			member.Suffrage = raft.Nonvoter
		}
		c.Servers = append(c.Servers, member)
	}
	err := n.AwaitFuture(ctx, func() raft.Future { return n.raft.BootstrapCluster(c) })
	if errors.Is(err, raft.ErrCantBootstrap) {
		err = ErrHasState
	}
	if err != nil {
		return fmt.Errorf("found cluster: %w", err)
	}

	n.failover.standNow(ctx)

	return nil
}

// smallCluster is the largest cluster in which every release writes each change of membership to the log.
const smallCluster = 16

// repeatConfiguration writes the leader's list of members to the log, so that all peers have the same.
// In a large cluster, the leader of an earlier release delayed its entries for replicas. Its snapshots
// can therefore have a change that is in no log.
func (n *Node) repeatConfiguration(ctx context.Context) error {
	if len(n.Servers()) <= smallCluster {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	// No member has this id, so the entry changes nothing.
	return n.AwaitFuture(ctx, func() raft.Future { return n.raft.RemoveServer("none", 0, requestTimeout) })
}

// HasState reports whether this peer has a log, a snapshot or a term.
func (n *Node) HasState() (bool, error) {
	return raft.HasExistingState(n.config.Logs, n.config.Stable, n.config.Snapshots)
}

// Raft gives package quorum access to membership changes.
func (n *Node) Raft() Consensus { return n.raft }
