// Package store holds one peer's raft log, term, vote and snapshots in a locked directory.
//
//	raft -> commit tracking ( log cache ( watchdog ( raft-boltdb )))   raft.db
//	raft -> file snapshots                                            snapshots/
//
// Every entry carries the commit index at the time of its write. A peer that restarts alone can
// therefore apply its log without a leader.
//
// Open verifies the structure of the file, the checksums of all entries, settings and snapshots,
// and that the log continues the snapshot. It refuses damage with [ErrDamaged] and never repairs
// it: a peer that has forgotten a vote or an entry must not take part. ADR 0007 has the limits.
//
// A write that hangs is reported to [Options.OnStall]. A write to a full disk fails with ENOSPC
// and loses nothing.
package store
