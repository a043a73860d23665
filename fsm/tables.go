package fsm

import (
	"iter"
	"sort"
	"strings"
	"time"

	"github.com/tidwall/btree"
)

// The limits of an [Item], in bytes.
const (
	MaxItemKey   = 2048 // of the table's name and the key together
	MaxItemValue = 512 << 10
)

// Item is a small named value in a table, such as a stream key or the shared configuration. The
// state machine does not interpret it.
type Item struct {
	Table string
	Key   string
	Value string // empty: the item was deleted
	// Revision grows with each write of the item. It is near the time of that write, in Unix
	// milliseconds, so that the revisions of two logs can be compared.
	Revision uint64
}

// Written returns about when the item was written or deleted.
func (i *Item) Written() time.Time { return time.UnixMilli(int64(i.Revision)) }

func (i *Item) deleted() bool { return i.Value == "" }

func (i *Item) tooLong() bool {
	return len(i.Table)+len(i.Key) > MaxItemKey || len(i.Value) > MaxItemValue
}

// newerThan orders two writes of one item in the same way on every peer. At a tie a deletion wins.
func (i *Item) newerThan(other *Item) bool {
	switch {
	case i.Revision != other.Revision:
		return i.Revision > other.Revision
	case i.deleted() != other.deleted():
		return i.deleted()
	default:
		return i.Value > other.Value
	}
}

// lessItem puts the deleted items of a table after the others, so that a page never visits them.
func lessItem(a, b *Item) bool {
	switch {
	case a.Table != b.Table:
		return a.Table < b.Table
	case a.deleted() != b.deleted():
		return b.deleted()
	default:
		return a.Key < b.Key
	}
}

// Tables holds items, ordered by table and key. A deleted item stays as a tombstone. Any two sets of
// tables can therefore be merged, in any order, and an old copy never brings an item back.
//
// Any number of goroutines may read tables while none merges into or copies them.
type Tables struct{ tree tree[*Item] }

// NewTables returns tables without items.
func NewTables() Tables {
	return Tables{newTree(lessItem)}
}

// Copy returns an independent copy in constant time.
func (t Tables) Copy() Tables { return Tables{copyTree(t.tree)} }

// Len returns the number of items in all tables, including tombstones.
func (t Tables) Len() int { return t.tree.Len() }

// Get returns an item. It returns the zero Item and false if there is none, or it was deleted.
func (t Tables) Get(table, key string) (Item, bool) {
	found, ok := t.tree.Get(liveKey(table, key))
	if !ok {
		return Item{}, false
	}
	return *found, true
}

// LastRevision returns the revision of an item's last write, even if that deleted it. It returns 0
// if the item was never written.
func (t Tables) LastRevision(table, key string) uint64 {
	if last := t.find(table, key); last != nil {
		return last.Revision
	}
	return 0
}

// liveKey returns the search key of an item that is not deleted.
func liveKey(table, key string) *Item { return &Item{Table: table, Key: key, Value: "?"} }

// find returns an item or its tombstone, or nil.
func (t Tables) find(table, key string) *Item {
	if found, ok := t.tree.Get(liveKey(table, key)); ok {
		return found
	}
	tombstone, _ := t.tree.Get(&Item{Table: table, Key: key})
	return tombstone
}

// Scan yields the items of a table whose keys start with prefix, ordered by key. It costs one
// lookup and the items that the caller takes.
func (t Tables) Scan(table, prefix string) iter.Seq[Item] {
	return func(yield func(Item) bool) {
		t.tree.Ascend(liveKey(table, prefix), func(i *Item) bool { return i.matches(table, prefix) && yield(*i) })
	}
}

// ScanDeleted is [Tables.Scan] for tombstones.
func (t Tables) ScanDeleted(table, prefix string) iter.Seq[Item] {
	return func(yield func(Item) bool) {
		t.tree.Ascend(&Item{Table: table, Key: prefix}, func(i *Item) bool {
			return i.Table == table && strings.HasPrefix(i.Key, prefix) && yield(*i)
		})
	}
}

// Seek returns the first item of a table whose key is not less than from. It costs one lookup.
func (t Tables) Seek(table, from string) (item Item, found bool) {
	t.tree.Ascend(liveKey(table, from), func(i *Item) bool {
		found = i.matches(table, "")
		if found {
			item = *i
		}

		return false
	})

	return item, found
}

func (i *Item) matches(table, prefix string) bool {
	return i.Table == table && !i.deleted() && strings.HasPrefix(i.Key, prefix)
}

// Page returns up to count of the items that Scan yields, after it has skipped start of them, and
// the number of items on all pages. Its cost is proportional to the page.
func (t Tables) Page(table, prefix string, start, count int) (page []Item, total int) {
	at := func(position int) *Item {
		item, _ := t.tree.GetAt(position)
		return item
	}
	from := liveKey(table, prefix)
	first := sort.Search(t.Len(), func(n int) bool { return !lessItem(at(n), from) })
	total = sort.Search(t.Len()-first, func(n int) bool { return !at(first+n).matches(table, prefix) })
	for n := max(start, 0); n < total && len(page) < count; n++ {
		page = append(page, *at(first + n))
	}
	return page, total
}

// Rows yields the items of a table, and then its tombstones.
func (t Tables) Rows(table string) iter.Seq[Item] {
	return func(yield func(Item) bool) {
		t.tree.Ascend(liveKey(table, ""), func(i *Item) bool { return i.Table == table && yield(*i) })
	}
}

// All yields the items of all tables, including tombstones.
func (t Tables) All() iter.Seq[Item] {
	return func(yield func(Item) bool) {
		t.tree.Scan(func(i *Item) bool { return yield(*i) })
	}
}

// Missing yields the items and tombstones of other that Merge would accept.
func (t Tables) Missing(other Tables) iter.Seq[Item] {
	return func(yield func(Item) bool) {
		var hint btree.PathHint // the two are mostly equal, so each item is next to the previous one
		other.tree.Scan(func(i *Item) bool {
			mine, found := t.tree.GetHint(i, &hint)
			if !found {
				mine = t.find(i.Table, i.Key)
			}

			known := mine != nil && !i.newerThan(mine)
			return known || yield(*i)
		})
	}
}

// Merge stores an item or a tombstone if it is newer than what t has, and reports whether it was.
func (t Tables) Merge(item Item) bool {
	// Files and snapshots are sorted, and appending needs no search.
	if last, ok := t.tree.Max(); ok && !item.deleted() && lessItem(last, &item) {
		t.tree.Load(&item)
		return true
	}

	old := t.find(item.Table, item.Key)
	if old != nil && !item.newerThan(old) {
		return false
	}
	if old != nil && old.deleted() != item.deleted() {
		t.tree.Delete(old)
	}
	t.tree.Set(&item)
	return true
}

// Remove drops the item or tombstone with the table and key of item, unless its revision is higher. It
// reports whether it did.
func (t Tables) Remove(item Item) bool {
	old := t.find(item.Table, item.Key)
	if old == nil || old.Revision > item.Revision {
		return false
	}

	t.tree.Delete(old)

	return true
}

// SetTables replaces the items of a state that follows no log, such as a backup, by a copy of t.
func (s *State) SetTables(t Tables) { s.tables = t.Copy() }

// Tables returns the items. The caller must not merge into them.
func (v *view) Tables() Tables { return v.tables }
