package shared

import (
	"cmp"
	"crypto/rand"
	"iter"
	"math"
	"slices"
	"time"

	"srsx/fsm"
	"srsx/lb"
)

// homeTable has the identity of a fleet: a row for the log in which it first restricted access, and one
// for each new log that has adopted a copy of its items. The key is that log's cluster id, or random.
//
// The rows are ordinary items, so every release with tables carries them through files, backups, a flushed
// Redis and a migration.
const homeTable = "fleet"

// Schema lists the tables. Any other table neither restricts access nor expires.
type Schema []lb.Table

func (schema Schema) table(name string) lb.Table {
	for _, table := range schema {
		if table.Name == name {
			return table
		}
	}

	return lb.Table{Name: name}
}

// IsLocal reports whether a table has a meaning only in its own log.
func (schema Schema) IsLocal(table string) bool { return schema.table(table).Local }

// restricting yields the rows and tombstones of the tables that restrict access.
func (schema Schema) restricting(tables fsm.Tables) iter.Seq2[lb.Table, fsm.Item] {
	return func(yield func(lb.Table, fsm.Item) bool) {
		for _, table := range schema {
			if !table.RestrictsAccess {
				continue
			}

			for row := range tables.Rows(table.Name) {
				if !yield(table, row) {
					return
				}
			}
		}
	}
}

func (schema Schema) restrictsAccess(tables fsm.Tables) bool {
	for range schema.restricting(tables) {
		return true
	}

	return false
}

// isBlank reports whether the tables belong to no fleet yet.
func (schema Schema) isBlank(tables fsm.Tables) bool {
	return len(homesOf(tables)) == 0 && !schema.restrictsAccess(tables)
}

// lastChange returns the revision of the last change of access.
func (schema Schema) lastChange(tables fsm.Tables) (revision uint64) {
	for _, row := range schema.restricting(tables) {
		revision = max(revision, row.Revision)
	}

	return revision
}

// firstChange returns the oldest revision that restricts access.
func (schema Schema) firstChange(tables fsm.Tables) uint64 {
	revision := uint64(math.MaxUint64)
	for _, row := range schema.restricting(tables) {
		revision = min(revision, row.Revision)
	}

	return revision
}

// homesOf returns the rows of homeTable, the oldest first. An older release has written none.
func homesOf(tables fsm.Tables) []fsm.Item {
	return slices.SortedFunc(tables.Scan(homeTable, ""), func(a, b fsm.Item) int { return cmp.Compare(a.Revision, b.Revision) })
}

func hasHome(tables fsm.Tables, id string) bool {
	_, found := tables.Get(homeTable, id)
	return found
}

// newHome returns the row that makes this peer's log a home of some items. It is newer than all of them.
func (s *Store) newHome(logged logState, items fsm.Tables, now time.Time) fsm.Item {
	revision := max(revisionAt(now), s.config.Schema.lastChange(items)+1)
	for _, home := range homesOf(items) {
		revision = max(revision, home.Revision+1)
	}

	return fsm.Item{Table: homeTable, Key: cmp.Or(logged.id, rand.Text()), Value: s.owner(), Revision: revision}
}

// MayMerge reports whether two logs have a common past, or one of them is a new home for the other.
func (schema Schema) MayMerge(a, b fsm.Tables) bool {
	return schema.areRelated(a, b) || schema.isPreparedFor(a, b) || schema.isPreparedFor(b, a)
}

// isPreparedFor reports whether a fleet has nothing of its own that the items of other could replace. It is
// blank, or it was set up later with the same restrictions, as by a script that provisions a new cluster.
func (schema Schema) isPreparedFor(fleet, other fsm.Tables) bool {
	if schema.isBlank(fleet) {
		return true
	}

	for table, row := range schema.restricting(fleet) {
		theirs, _ := other.Get(row.Table, row.Key)
		if table.Content == nil || table.Content(row) != table.Content(theirs) {
			return false
		}
	}

	return schema.firstChange(other) < schema.firstChange(fleet)
}

// isSeededFrom reports whether a fleet has once adopted the items of other, as a standby does.
func isSeededFrom(fleet, other fsm.Tables) bool {
	return len(homesOf(other)) > 0 && len(homesNotIn(fleet, other)) == 0
}

// homesNotIn returns the homes of other that a fleet does not have.
func homesNotIn(fleet, other fsm.Tables) []fsm.Item {
	return slices.DeleteFunc(homesOf(other), func(home fsm.Item) bool { return hasHome(fleet, home.Key) })
}

// areRelated reports whether two sets of items have a common past.
func (schema Schema) areRelated(a, b fsm.Tables) bool {
	if len(homesOf(a)) == 0 || len(homesOf(b)) == 0 {
		return schema.shareARow(a, b)
	}

	return slices.ContainsFunc(homesOf(a), func(home fsm.Item) bool { return hasHome(b, home.Key) })
}

// continues reports whether fleet is a later or an earlier state of the same fleet as other. A clone is
// not, such as a staging fleet that was started from production's backup: it has a home of its own, and
// it does not continue what the original has written since.
func (schema Schema) continues(fleet, other fsm.Tables) bool {
	ours := homesOf(fleet)
	theirs := homesOf(other)
	if len(ours) == 0 || len(theirs) == 0 {
		return schema.shareARow(fleet, other)
	}

	if !isSeededFrom(fleet, other) {
		return false
	}

	for _, home := range ours {
		isFork := !hasHome(other, home.Key) && home.Revision > theirs[len(theirs)-1].Revision
		if isFork {
			return schema.lastChange(other) < home.Revision
		}
	}

	return true
}

// shareARow recognises the items of an older release, which have no home, by their content.
func (schema Schema) shareARow(a, b fsm.Tables) bool {
	for _, table := range schema {
		if table.Fingerprint == nil {
			continue
		}

		seen := make(map[string]bool)
		for row := range a.Rows(table.Name) {
			seen[table.Fingerprint(row)] = true
		}
		for row := range b.Rows(table.Name) {
			if seen[table.Fingerprint(row)] {
				return true
			}
		}
	}

	return false
}
