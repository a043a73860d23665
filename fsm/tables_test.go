package fsm

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
)

func write(key, value string, revision, expect uint64) *WriteItems {
	return &WriteItems{[]ItemWrite{{Item: Item{"keys", key, value, revision}, Expect: expect}}}
}

func valueOf(s *State, key string) string {
	item, _ := s.Tables().Get("keys", key)
	return item.Value
}

func TestWriteItemsComparesAndSets(t *testing.T) {
	s := NewState()
	for i, step := range []struct {
		command *WriteItems
		err     error
		value   string
	}{
		{write("a", "1", 10, 9), ErrStale, ""},
		{write("a", "1", 10, 0), nil, "1"},
		{write("a", "1", 10, 0), nil, "1"}, // a retry
		{write("a", "2", 11, 0), ErrStale, "1"},
		{write("a", "2", 10, 10), ErrStale, "1"},
		{write("a", "", 11, 10), nil, ""},
		{write("a", "1", 10, 0), ErrStale, ""}, // a late retry
		{write("a", "3", 12, 0), nil, "3"},
	} {
		err := s.Apply(uint64(i+1), epoch, step.command)[0].Err
		if got := valueOf(s, "a"); !errors.Is(err, step.err) || got != step.value {
			t.Errorf("step %d: %v, value %q; want %v, %q", i, err, got, step.err, step.value)
		}
	}
}

// Two peers that add a stream's keys in the same millisecond write the same lock.
func TestEqualWriteOfAnotherProposerIsNoRetry(t *testing.T) {
	s := NewState()
	withLock := func(key string) *WriteItems {
		return &WriteItems{Writes: append(write("lock", "1", 10, 0).Writes, write(key, "1", 10, 0).Writes...)}
	}
	for i, step := range []struct {
		key string
		err error
	}{{"a", nil}, {"a", nil}, {"b", ErrStale}} {
		if err := s.Apply(uint64(i+1), epoch, withLock(step.key))[0].Err; !errors.Is(err, step.err) {
			t.Errorf("step %d: %v; want %v", i, err, step.err)
		}
	}
}

func TestMergedTablesAreEqualInAnyOrder(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var items []Item
	for range 300 {
		items = append(items, Item{"t", strconv.Itoa(random.IntN(40)), []string{"", "x", "y"}[random.IntN(3)], random.Uint64N(4)})
	}
	merged := func() []Item {
		random.Shuffle(len(items), func(i, j int) { items[i], items[j] = items[j], items[i] })
		tables := NewTables()
		for _, item := range items {
			tables.Merge(item)
		}
		return slices.Collect(tables.All())
	}
	if first, second := merged(), merged(); !slices.Equal(first, second) || len(first) != 40 {
		t.Errorf("two orders give\n%v\n%v\nwant the same 40 items", first, second)
	}
}

func TestPagesSkipTombstonesAndOtherTables(t *testing.T) {
	tables := NewTables()
	for _, table := range []string{"j", "k", "l"} {
		for _, key := range []string{"a", "b1", "b2", "b3", "b4", "c"} {
			tables.Merge(Item{table, key, "v", 1})
		}
		tables.Merge(Item{table, "b2", "", 2})
	}
	want := []Item{{"k", "b1", "v", 1}, {"k", "b3", "v", 1}, {"k", "b4", "v", 1}}
	if got := slices.Collect(tables.Scan("k", "b")); !slices.Equal(got, want) {
		t.Errorf("Scan = %v; want %v", got, want)
	}
	for start := range 5 {
		page, total := tables.Page("k", "b", start, 2)
		if !slices.Equal(page, want[min(start, 3):min(start+2, 3)]) || total != 3 {
			t.Errorf("Page from %d = %v of %d", start, page, total)
		}
	}
	if _, total := tables.Page("k", "", 0, 0); total != 5 {
		t.Errorf("the table has %d items; want 5", total)
	}
}

func TestNeitherBackupNorImportRevivesAnItem(t *testing.T) {
	live := NewState()
	live.Apply(1, epoch, write("revoked", "key", 1, 0))
	backup, err := Restore(bytes.NewReader(snapshotOf(t, live)))
	if err != nil {
		t.Fatal(err)
	}
	backup.Apply(2, epoch, write("saved", "key", 2, 0))
	live.Apply(2, epoch, write("revoked", "", 2, 1), write("new", "key", 2, 0))
	imports, _ := live.ImportCommands(backup)
	backup.MergeLive(live)
	live.Apply(3, epoch, imports...)
	for name, s := range map[string]*State{"restore": backup, "import": live} {
		if valueOf(s, "revoked") != "" || valueOf(s, "saved") == "" || valueOf(s, "new") == "" {
			t.Errorf("after the %s: %v", name, slices.Collect(s.Tables().All()))
		}
	}
}
