package streamkey

import (
	"context"
	"slices"
	"strings"

	"srsx/lb"
)

// A lock is for one vhost, but the section vhosts decides which host names lead there. No change of that
// section may open an address:
//
//   - A vhost with locks stays listed; see [Keys.LockedVHosts].
//   - A vhost that is listed later than the default vhost's first lock inherits the locks of that vhost,
//     because its host name has led there, and may still do so at the origin.

// The names and values are stored. A row with the name of a lock says that this lock is not inherited.
const (
	vhostTable  = "key-vhost"
	separateRow = "separate" // the vhosts that inherit nothing, each between spaces; no row: all
)

// inheritedLock returns the default vhost's lock if it applies to a stream of another vhost.
func inheritedLock(tables lb.Tables, stream lb.Stream, publish bool) (lock lb.Item, found bool) {
	if !inherits(tables, stream.VHost) {
		return lock, false
	}
	if _, isOpened := tables.Get(vhostTable, lockOf(stream, publish)); isOpened {
		return lock, false
	}

	stream.VHost = lb.DefaultVHost
	return tables.Get(lockTable, lockOf(stream, publish))
}

func inherits(tables lb.Tables, vhost string) bool {
	if vhost == lb.DefaultVHost {
		return false
	}

	separate, found := tables.Get(vhostTable, separateRow)
	return found && !strings.Contains(separate.Value, " "+vhost+" ")
}

// Inherits reports whether the default vhost has locks that also apply to another one.
func (k Keys) Inherits(vhost string) bool {
	tables, ok := k.tables()
	return ok && inherits(tables, vhost) && slices.Contains(k.LockedVHosts(), lb.DefaultVHost)
}

// LockedVHosts returns the vhosts that have locks of their own, sorted. It costs two lookups for each.
func (k Keys) LockedVHosts() (vhosts []string) {
	tables, ok := k.tables()
	if !ok {
		return nil
	}

	const afterSlash = string('/' + 1)

	lock, found := tables.Seek(lockTable, "")
	for found {
		group, _, _ := strings.Cut(lock.Key, "/")
		_, vhost, _ := strings.Cut(group, " ")
		vhosts = append(vhosts, vhost)

		lock, found = tables.Seek(lockTable, group+afterSlash)
	}

	slices.Sort(vhosts)
	return slices.Compact(vhosts)
}

// LocksChanged returns a channel that is closed at the next write of a lock.
func (k Keys) LocksChanged() <-chan struct{} { return k.store.WatchTable(lockTable) }

// NoteVHosts records the listed vhosts, unless the default vhost has locks and they have been recorded. Call
// it before a key of that vhost is created, and for the locks of an earlier release.
func (i *Issuer) NoteVHosts(ctx context.Context, listed []string) error {
	value := " " + strings.Join(slices.Sorted(slices.Values(listed)), " ") + " "
	plan := func() []lb.ItemWrite {
		row, found := i.store.Tables().Get(vhostTable, separateRow)
		if row.Value == value {
			return nil
		}
		if found && slices.Contains(i.LockedVHosts(), lb.DefaultVHost) {
			return nil
		}

		return []lb.ItemWrite{{Table: vhostTable, Key: separateRow, Value: value, Revision: row.Revision}}
	}

	if plan() == nil {
		return nil
	}
	return i.write(ctx, vhostTable, func() ([]lb.ItemWrite, error) { return plan(), nil })
}

// openInherited ends the default vhost's lock for a stream of another vhost.
func (i *Issuer) openInherited(ctx context.Context, stream lb.Stream, publish bool) (Change, error) {
	name := lockOf(stream, publish)
	err := i.write(ctx, vhostTable, func() ([]lb.ItemWrite, error) {
		if _, found := inheritedLock(i.store.Tables(), stream, publish); !found {
			return nil, nil
		}
		return i.withOpened(lb.ItemWrite{Table: vhostTable, Key: name, Value: "open"}, stream, publish), nil
	})
	return i.lastChange(vhostTable, name), err
}
