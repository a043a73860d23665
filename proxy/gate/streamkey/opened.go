package streamkey

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"srsx/lb"
)

// openedTable has a row for each lock for players that the operator has opened, with the key of that lock and the time
// in Unix milliseconds. The origin may still have pictures and recordings from before, so the row stays.
const openedTable = "opened-locks"

// withOpened returns the write that opens a stream, and for players that of such a row.
func (i *Issuer) withOpened(open lb.ItemWrite, stream lb.Stream, publish bool) []lb.ItemWrite { //nolint:revive // publish is the direction
	if publish {
		return []lb.ItemWrite{open}
	}

	key := lockOf(stream, false)
	last, _ := i.store.Tables().Get(openedTable, key)

	return []lb.ItemWrite{open, {Table: openedTable, Key: key, Value: strconv.FormatInt(time.Now().UnixMilli(), 10), Revision: last.Revision}}
}

// OpenedAt returns when a canonical stream was last opened to all players, or zero. Vhosts share the origin's folders,
// so the default vhost counts too.
func (k Keys) OpenedAt(stream lb.Stream) (at time.Time) {
	tables, ok := k.tables()
	if !ok {
		return at
	}

	for _, stream.VHost = range []string{stream.VHost, lb.DefaultVHost} {
		row, found := tables.Get(openedTable, lockOf(stream, false))
		millis, _ := strconv.ParseInt(row.Value, 10, 64)
		if found && time.UnixMilli(millis).After(at) {
			at = time.UnixMilli(millis)
		}
	}

	return at
}

// HasOpened reports whether OpenedAt knows any stream.
func (k Keys) HasOpened() bool { return k.hasRow(openedTable, "") }

// IsPrivateApp reports whether an app has or had a lock for players, in a vhost or in the default one.
func (k Keys) IsPrivateApp(vhost, app string) bool {
	return slices.ContainsFunc([]string{vhost, lb.DefaultVHost}, func(vhost string) bool {
		prefix := lockOf(lb.Stream{VHost: vhost, App: app}, false)
		return k.hasRow(lockTable, prefix) || k.hasRow(openedTable, prefix)
	})
}

func (k Keys) hasRow(table, prefix string) bool {
	tables, ok := k.tables()
	if !ok {
		return false
	}

	row, found := tables.Seek(table, prefix)

	return found && strings.HasPrefix(row.Key, prefix)
}

// PrivateApps returns those apps of all vhosts, perhaps with repeats. It costs one lookup for each.
func (k Keys) PrivateApps() (apps []string) {
	const afterSlash = string('/' + 1)

	tables, ok := k.tables()
	if !ok {
		return nil
	}

	for _, table := range []string{lockTable, openedTable} {
		row, found := tables.Seek(table, directionOf(false))
		for found && strings.HasPrefix(row.Key, directionOf(false)) && strings.Contains(row.Key, "/") {
			folder := row.Key[:strings.LastIndexByte(row.Key, '/')]
			_, app, _ := strings.Cut(folder, "/")
			apps = append(apps, app)

			row, found = tables.Seek(table, folder+afterSlash)
		}
	}

	return apps
}
