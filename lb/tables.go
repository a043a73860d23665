package lb

import (
	"context"
	"time"

	"srsx/fsm"
)

// Aliases of the types in package fsm.
//
//nolint:revive // documented in fsm
type (
	Item   = fsm.Item
	Tables = fsm.Tables
)

// Table tells the store how to treat the rows of a table. The functions are optional.
type Table struct {
	Name string
	// RestrictsAccess means that the rows decide which clients get in. They never pass from one fleet to
	// another unasked.
	RestrictsAccess bool
	// Exempts means that the rows are exceptions to the restrictions of other tables. Those of another fleet are never taken.
	Exempts bool
	// Local means that the rows name peers of their own log, so that a migration leaves them behind.
	Local bool

	// Expiry returns when a row or tombstone is removed, or zero for never, and the table and key of the
	// rows that go with it. An old copy may bring them back, which must then admit no client.
	Expiry func(row Item) (at time.Time, dependents []Item)
	// Compact returns rows that say in less space what others say, and the table and key of those others.
	// Each group of them is removed at once, after the summaries are written.
	Compact func(tables Tables, now time.Time) (summaries []Item, needless [][]Item)
	// Fingerprint returns a text that two fleets have in common only if one got the row or tombstone from the other.
	Fingerprint func(row Item) string
	// Content returns what a row restricts, without its time and author, if two fleets can be set up with equal rows.
	Content func(row Item) string
	// Describe names the restriction that is lost with a row, for the operator. It returns "" for none.
	Describe func(row Item) string
}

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
// Within a fleet, the newest write wins. What a peer has seen once, it keeps through a restored
// backup or a loss of the log, and it gives it back to the cluster.
type Store interface {
	// Tables returns this peer's items as they are now. It takes no lock, and later writes do not
	// change the result.
	Tables() Tables

	// WatchTable returns a channel that is closed at the next change of a table. Call it before Tables.
	WatchTable(table string) <-chan struct{}

	// WriteItems commits all of the writes or none. When it returns nil, Tables has them. It returns
	// ErrConflict if an item has another revision, and ErrLimit if one exceeds fsm.MaxItemKey or
	// fsm.MaxItemValue. After ErrUndecided the writes may still be committed.
	WriteItems(ctx context.Context, writes ...ItemWrite) error

	// Commit is WriteItems for a change that Tables has already. It returns ErrUndecided while neither a
	// shared log nor the disk has it, so a repeated call never reports a success that a restart would undo.
	Commit() error

	// Save returns nil when this peer's disk has all that Tables had at the call. Only then does the peer
	// enforce it after a restart without the others.
	Save() error
}
