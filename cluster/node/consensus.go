package node

import (
	"io"
	"time"

	"github.com/hashicorp/raft"
)

// Consensus is the part of [*raft.Raft] that the cluster uses. Simulations replace it. State and
// GetConfiguration must not block, because the log store calls them.
type Consensus interface {
	State() raft.RaftState
	Stats() map[string]string
	CurrentTerm() uint64
	CommitIndex() uint64
	LastIndex() uint64
	LastContact() time.Time
	LeaderWithID() (raft.ServerAddress, raft.ServerID)
	RegisterObserver(o *raft.Observer)
	DeregisterObserver(o *raft.Observer)

	Apply(entry []byte, timeout time.Duration) raft.ApplyFuture
	Barrier(timeout time.Duration) raft.Future
	VerifyLeader() raft.Future
	Snapshot() raft.SnapshotFuture
	Restore(meta *raft.SnapshotMeta, reader io.Reader, timeout time.Duration) error

	GetConfiguration() raft.ConfigurationFuture
	BootstrapCluster(configuration raft.Configuration) raft.Future
	AddVoter(id raft.ServerID, address raft.ServerAddress, prevIndex uint64, timeout time.Duration) raft.IndexFuture
	AddNonvoter(id raft.ServerID, address raft.ServerAddress, prevIndex uint64, timeout time.Duration) raft.IndexFuture
	DemoteVoter(id raft.ServerID, prevIndex uint64, timeout time.Duration) raft.IndexFuture
	RemoveServer(id raft.ServerID, prevIndex uint64, timeout time.Duration) raft.IndexFuture
	LeadershipTransferToServer(id raft.ServerID, address raft.ServerAddress) raft.Future
	Shutdown() raft.Future
}

// StartConsensus has the signature of [raft.NewRaft].
type StartConsensus func(*raft.Config, raft.FSM, raft.LogStore, raft.StableStore, raft.SnapshotStore, raft.Transport) (Consensus, error)

func startRaft(c *raft.Config, m raft.FSM, logs raft.LogStore, stable raft.StableStore, snapshots raft.SnapshotStore, t raft.Transport) (Consensus, error) {
	return raft.NewRaft(c, m, logs, stable, snapshots, t)
}
