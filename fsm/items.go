package fsm

import (
	"encoding/binary"
	"fmt"
	"slices"
)

// WriteItems writes several items, or none of them. It fails with ErrStale if any of them has
// changed since the proposer read it.
type WriteItems struct{ Writes []ItemWrite }

// ItemWrite is one part of [WriteItems]. The proposer chooses the new revision, so that the command
// has the same effect when a log that lost it applies it again.
type ItemWrite struct {
	Item
	Expect uint64 // the revision that the item must have now; 0: it must not exist
}

// RemoveItems returns the command that removes items or tombstones without a trace, each unless it has
// been written since. An old copy can bring them back, so it is only for those that have no effect any more.
//
// It is a write of revision 0.
func RemoveItems(items ...Item) *WriteItems {
	c := &WriteItems{}
	for _, item := range items {
		c.Writes = append(c.Writes, ItemWrite{Table: item.Table, Key: item.Key, Expect: item.Revision})
	}

	return c
}

func (c *WriteItems) isRemoval() bool {
	return !slices.ContainsFunc(c.Writes, func(w ItemWrite) bool { return w.Revision != 0 || !w.deleted() })
}

func (c *WriteItems) remove(s *State) {
	for _, w := range c.Writes {
		item := Item{Table: w.Table, Key: w.Key, Revision: w.Expect}
		if s.tables.Remove(item) {
			s.emit(Change{Kind: ItemRemoved, Item: &item})
		}
	}
}

func (c *WriteItems) apply(s *State) Result {
	if c.isRemoval() {
		c.remove(s)
		return Result{}
	}

	if c.isRetry(s.tables) {
		return Result{}
	}
	for i := range c.Writes {
		if err := c.Writes[i].check(s.tables); err != nil {
			return Result{Err: err}
		}
	}
	for _, w := range c.Writes {
		s.mergeItem(w.Item)
	}
	return Result{}
}

// isRetry reports whether the tables have all of the writes. One equal item is not enough: two
// proposers may choose the same value and revision for it, and the second one must then conflict.
func (c *WriteItems) isRetry(t Tables) bool {
	return !slices.ContainsFunc(c.Writes, func(w ItemWrite) bool {
		last := t.find(w.Table, w.Key)
		return last == nil || *last != w.Item
	})
}

func (w *ItemWrite) check(t Tables) error {
	if w.tooLong() {
		return fmt.Errorf("item of table %q: %w", w.Table, ErrTooLong)
	}
	current, _ := t.Get(w.Table, w.Key)
	if current.Revision != w.Expect || w.Revision <= t.LastRevision(w.Table, w.Key) {
		return fmt.Errorf("item of table %q: %w", w.Table, ErrStale)
	}
	return nil
}

// MergeItem stores an item or a tombstone that comes from another log, a backup or a peer's disk,
// unless the state has a newer one.
type MergeItem Item

func (c MergeItem) apply(s *State) Result {
	item := Item(c)
	if item.tooLong() {
		return Result{Err: fmt.Errorf("item of table %q: %w", item.Table, ErrTooLong)}
	}
	s.mergeItem(item)
	return Result{}
}

func (s *State) mergeItem(item Item) {
	if s.tables.Merge(item) {
		s.emit(Change{Kind: ItemChanged, Item: &item})
	}
}

// MergeCommands returns the commands that give t the newer items and tombstones of other.
func (t Tables) MergeCommands(other Tables) (commands []Command) {
	for item := range t.Missing(other) {
		commands = append(commands, MergeItem(item))
	}
	return commands
}

func (*WriteItems) kind() kind { return kindWriteItems }
func (MergeItem) kind() kind   { return kindMergeItem }

func (c *WriteItems) appendTo(b []byte) []byte {
	b = binary.AppendUvarint(b, uint64(len(c.Writes)))
	for _, w := range c.Writes {
		b = binary.AppendUvarint(appendItem(b, w.Item), w.Expect)
	}
	return b
}

func readWriteItems(r *reader) *WriteItems {
	c := &WriteItems{}
	count := r.count("count of writes")
	for len(c.Writes) < count && r.err == nil {
		c.Writes = append(c.Writes, ItemWrite{Item: r.item(), Expect: r.uvarint()})
	}
	c.Writes = slices.Clip(c.Writes)
	return c
}

func (c MergeItem) appendTo(b []byte) []byte { return appendItem(b, Item(c)) }

func appendItem(b []byte, i Item) []byte {
	b = appendText(appendText(b, i.Table), i.Key)
	return binary.AppendUvarint(appendText(b, i.Value), i.Revision)
}

func (r *reader) item() Item {
	return Item{Table: intern(r.string()), Key: r.stringCopy(), Value: r.stringCopy(), Revision: r.uvarint()}
}

// writeItems encodes the items and tombstones in the order of [Tables.All].
func (s *Snapshot) writeItems(bw *blockWriter) {
	for item := range s.tables.All() {
		bw.payload = appendItem(bw.payload, item)
		bw.endEntry(blockItems)
	}
	bw.flush(blockItems)
}

func (s *State) readItems(r *reader) {
	for r.text != "" {
		item := r.item()
		before := s.tables.Len()
		s.tables.Merge(item)

		isDuplicate := s.tables.Len() == before
		if item.tooLong() || isDuplicate {
			r.fail("invalid item")
			return
		}
	}
}
