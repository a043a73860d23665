package lb

import (
	"context"

	"srsx/fsm"
)

// Aliases of the types in package fsm.
//
//nolint:revive // documented in fsm
type (
	Item   = fsm.Item
	Tables = fsm.Tables
)

// ItemWrite sets or deletes an item, unless it has been written in the meantime.
type ItemWrite struct {
	Table string
	Key   string
	Value string // empty: delete the item
	// Revision is that of the item as the caller has read it; 0: the item must not exist.
	Revision uint64
}

// Store keeps small named items that all peers share. It is safe for concurrent use.
//
// The newest write of an item always wins. What a peer has seen once, it keeps through a restored
// backup or a loss of the log, and it gives it back to the cluster.
type Store interface {
	// Tables returns this peer's items as they are now. It takes no lock, and later writes do not
	// change the result.
	Tables() Tables

	// WatchTable returns a channel that is closed at the next change of a table. Call it before Tables.
	WatchTable(table string) <-chan struct{}

	// WriteItems commits all of the writes or none. When it returns nil, Tables has them. It returns
	// ErrConflict if an item has another revision, ErrLimit if one exceeds fsm.MaxItemKey or
	// fsm.MaxItemValue, and ErrOlderPeers if the cluster has no items yet and a member cannot read
	// them. After ErrUndecided the writes may still be committed.
	WriteItems(ctx context.Context, writes ...ItemWrite) error

	// AllReadTables returns ErrOlderPeers while a member runs a release without tables. Check it before
	// a write that is only safe if every member enforces it.
	AllReadTables() error
}
