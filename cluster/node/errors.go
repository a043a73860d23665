package node

import "errors"

// Errors of a [Node]. Match them with errors.Is.
var (
	// ErrNoLeader means that no leader accepted the request in time. It is safe to retry.
	ErrNoLeader = errors.New("cluster has no leader in reach")
	// ErrNotLeader means that the request needs the leader. It had no effect.
	ErrNotLeader = errors.New("not the leader")
	// ErrUnknownOutcome means that the leader was lost or the deadline passed while the request was
	// in flight. It may have taken effect.
	ErrUnknownOutcome = errors.New("outcome unknown")
	// ErrClosed means that the node has been closed.
	ErrClosed = errors.New("node closed")
	// ErrFenced means that this peer's disk hangs or refuses writes, so it takes
	// no part in consensus.
	ErrFenced = errors.New("fenced off: disk stalled")
	// ErrHalted means that this peer cannot decode a log entry and stopped applying before it.
	ErrHalted = errors.New("halted at an unreadable log entry")
	// ErrUnknownMember means that no server of that id is part of the cluster.
	ErrUnknownMember = errors.New("not a member of the cluster")
	// ErrNotFresh means that the server is too far behind, or did not answer.
	ErrNotFresh = errors.New("server is not up to date")
	// ErrNoMajority means that too few voters answered yes.
	ErrNoMajority = errors.New("no majority of the voters agrees")
	// ErrTooLarge means that a backup is larger than Config.BackupSize.
	ErrTooLarge = errors.New("backup is too large")
	// ErrHasState means that Bootstrap was called on a peer with a log or a snapshot.
	ErrHasState = errors.New("peer has state of a cluster already")
)
