package node

import (
	"cmp"
	"context"
	"log/slog"
	"time"

	"github.com/hashicorp/raft"

	"srsx/fsm"
)

// Config configures a [Node]. Zero values select the defaults, and callbacks may be nil.
type Config struct {
	// ID is the permanent UUID of this peer.
	ID string
	// RecoveryDir is where [Open] looks for peers.json. Empty disables manual recovery.
	RecoveryDir string

	// Logs tracks commits, so that a peer that restarts alone can replay its log.
	Logs      raft.CommitTrackingLogStore
	Stable    raft.StableStore
	Snapshots raft.SnapshotStore

	// Start replaces [raft.NewRaft] in simulations.
	Start StartConsensus
	// Transport carries raft's messages. The node closes it.
	Transport Transport
	// RPC carries all other requests between peers.
	RPC RPC

	Observer Observer
	// Answer handles [Node.Ask] on the leader, after it has applied all committed entries.
	Answer func(ctx context.Context, from string, question []byte) ([]byte, error)
	// Poll handles [Node.Majority] on each voter. The default answers no.
	Poll func(ctx context.Context, from string, question []byte) bool
	// OnLeadership is called from one goroutine when [Leadership] changes. It may skip values.
	OnLeadership func(Leadership)
	// NameOf returns the name of a peer for messages, or "".
	NameOf func(id string) string
	// Alive reports whether a peer, which may be this one, seems to run. Only such replicas are in
	// the replica tree. The default says yes.
	Alive func(id string) bool

	// Stalled reports the start and end of a disk stall. The node then calls Fence to cut or
	// restore raft's connections, so that the others can elect a leader with a working disk.
	Stalled <-chan bool
	Fence   func(fenced bool)

	// Processes enables fast failover. Without it, only a timeout detects a dead leader.
	Processes Processes

	// Multiplier scales raft's timeouts and those of related RPCs for slow or distant hosts; 1 to
	// 10.
	Multiplier int
	// EntrySize bounds a log entry in bytes, unless one command is larger;
	// default 16 KB.
	EntrySize int
	// SnapshotEntries is the number of entries between snapshots; default 8192. TrailingEntries
	// stay in the log after a snapshot. The default is twice as many, so that the previous snapshot
	// and the log can replace a damaged one.
	SnapshotEntries uint64
	TrailingEntries uint64
	// BackupSize is the largest backup to restore, in bytes; default 1 GB.
	BackupSize int64

	Log *slog.Logger // default: discards

	commitTimeout time.Duration // overridden by tests
}

// Transport is the part of [raft.NetworkTransport] that a node uses.
type Transport interface {
	raft.Transport
	raft.WithPreVote
	raft.WithClose
}

// RPC carries requests between peers.
type RPC interface {
	// Call sends a request to a peer and returns its reply. An error that
	// matches [ErrUnsent] means that the peer cannot have seen it.
	Call(ctx context.Context, to string, kind byte, request []byte) ([]byte, error)
	// Handle registers the handler for a kind of request.
	Handle(kind byte, answer func(ctx context.Context, from string, request []byte) ([]byte, error))
}

// Processes detects that a peer's process has died: its host refuses connections. A silent peer
// does not count as dead.
type Processes interface {
	// AwaitDeath returns nil when the process has died, or an error when ctx ends.
	AwaitDeath(ctx context.Context, id string) error
	// Dead probes the process once.
	Dead(ctx context.Context, id string) bool
}

// Observer receives state changes in log order. It runs under the lock of [Node.View] and must not
// call the node.
type Observer interface {
	// Applied reports the results of one entry. It must not modify them.
	Applied(state *fsm.State, at time.Time, results []fsm.Result)
	// Restored reports that a snapshot replaced the state.
	Restored(state *fsm.State)
}

const (
	defaultEntrySize       = 16 << 10 // bytes
	defaultSnapshotEntries = 8192
	defaultBackupSize      = 1 << 30 // a million placements take 45 MB

	snapshotBytes    = 8 << 20 // of log; about 400,000 placements
	maxAppendEntries = 256
	maxMultiplier    = 10
)

func (c Config) withDefaults() Config {
	c.Multiplier = min(max(c.Multiplier, 1), maxMultiplier)
	c.EntrySize = cmp.Or(c.EntrySize, defaultEntrySize)
	c.SnapshotEntries = cmp.Or(c.SnapshotEntries, defaultSnapshotEntries)
	c.TrailingEntries = cmp.Or(c.TrailingEntries, 2*c.SnapshotEntries)
	c.BackupSize = cmp.Or(c.BackupSize, defaultBackupSize)
	c.commitTimeout = cmp.Or(c.commitTimeout, defaultCommitTimeout)
	if c.Start == nil {
		c.Start = startRaft
	}
	if c.Alive == nil {
		c.Alive = func(string) bool { return true }
	}
	if c.Observer == nil {
		c.Observer = nopObserver{}
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	return c
}

// name returns a peer's name, or else its id.
func (c Config) name(id string) string {
	if c.NameOf == nil {
		return id
	}
	return cmp.Or(c.NameOf(id), id)
}

func (c Config) scale(d time.Duration) time.Duration { return d * time.Duration(c.Multiplier) }

// raftConfig leaves pre-vote on. Without it, most elections after a partition need several terms.
func (c Config) raftConfig() *raft.Config {
	return &raft.Config{
		ProtocolVersion:    raft.ProtocolVersionMax,
		LocalID:            raft.ServerID(c.ID),
		HeartbeatTimeout:   c.scale(heartbeatTimeout),
		ElectionTimeout:    c.scale(heartbeatTimeout),
		LeaderLeaseTimeout: c.scale(leaseTimeout),
		CommitTimeout:      c.commitTimeout,
		MaxAppendEntries:   maxAppendEntries,
		BatchApplyCh:       true,
		SnapshotInterval:   snapshotInterval,
		SnapshotThreshold:  c.SnapshotEntries,
		TrailingLogs:       c.TrailingEntries,
		NoLegacyTelemetry:  true,
		Logger:             NewRaftLogger(c.Log),
		// A removed peer continues to relay media.
		ShutdownOnRemove: false,
		// The node recovers the state before raft starts. RestoreCommittedLogs only makes raft
		// stage the commit index in the log store.
		NoSnapshotRestoreOnStart: true,
		RestoreCommittedLogs:     true,
	}
}

type nopObserver struct{}

func (nopObserver) Applied(*fsm.State, time.Time, []fsm.Result) {}
func (nopObserver) Restored(*fsm.State)                         {}
