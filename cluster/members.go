package cluster

import (
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"
)

// Server is one member as raft knows it.
type Server struct {
	ID    string
	Addr  string // host:port of its cluster port
	Voter bool   // otherwise a replica
}

// Servers returns the members, by the latest configuration in this peer's log.
func (n *Node) Servers() []Server {
	var servers []Server
	for _, s := range n.raft.GetConfiguration().Configuration().Servers {
		servers = append(servers, Server{ID: string(s.ID), Addr: string(s.Address), Voter: s.Suffrage == raft.Voter})
	}
	return servers
}

// Bootstrap founds a cluster of the given servers, of which this peer must be
// one that votes. ErrHasState: the peer has a log or a snapshot.
func (n *Node) Bootstrap(ctx context.Context, servers []Server) error {
	var c raft.Configuration
	for _, s := range servers {
		member := raft.Server{ID: raft.ServerID(s.ID), Address: raft.ServerAddress(s.Addr)}
		if !s.Voter {
			member.Suffrage = raft.Nonvoter
		}
		c.Servers = append(c.Servers, member)
	}
	err := n.Answered(ctx, func() raft.Future { return n.raft.BootstrapCluster(c) })
	if errors.Is(err, raft.ErrCantBootstrap) {
		err = ErrHasState
	}
	if err != nil {
		return fmt.Errorf("found cluster: %w", err)
	}
	return nil
}

// HasState reports whether this peer has a log, a snapshot or a term: whether it
// is part of a cluster, or was.
func (n *Node) HasState() (bool, error) {
	return raft.HasExistingState(n.config.Logs, n.config.Stable, n.config.Snapshots)
}

// Raft is what keeps the members in line with who is there: see package quorum.
func (n *Node) Raft() Consensus { return n.raft }
