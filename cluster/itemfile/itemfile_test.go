package itemfile

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"srsx/fsm"
)

type fixture struct {
	*Disk
	tables fsm.Tables
}

func newFixture(tb testing.TB) fixture {
	tb.Helper()
	disk := NewDisk(filepath.Join(tb.TempDir(), "tables"))
	disk.Label("redis srsx", "")
	return fixture{disk, fsm.NewTables()}
}

func decode(content []byte, into fsm.Tables) error { return (&contents{tables: into}).decode(content) }

// save writes an item and returns the content of the file.
func (f fixture) save(tb testing.TB, key, value string) []byte {
	tb.Helper()
	item := fsm.Item{Table: "t", Key: key, Value: value, Revision: f.tables.LastRevision("t", key) + 1}
	f.tables.Merge(item)
	if err := f.Append([]fsm.Item{item}, f.tables); err != nil {
		tb.Fatal(err)
	}
	content, err := os.ReadFile(f.path)
	if err != nil {
		tb.Fatal(err)
	}
	return content
}

func TestFileKeepsTheNewestWritesAndStaysSmall(t *testing.T) {
	f := newFixture(t)
	f.save(t, "deleted", "v")
	f.save(t, "deleted", "")
	for range 30 {
		if size := len(f.save(t, "large", strings.Repeat("x", 100<<10))); size > slack+300<<10 {
			t.Fatalf("the file has %d bytes", size)
		}
	}
	tables, owner, err := Read(f.path)
	if err != nil || owner != "redis srsx" || !slices.Equal(slices.Collect(tables.All()), slices.Collect(f.tables.All())) {
		t.Errorf("Read = %d items, %q, %v; want what was saved", tables.Len(), owner, err)
	}
}

func TestTornWriteIsDroppedAndDamageIsRefused(t *testing.T) {
	f := newFixture(t)
	f.save(t, "a", "1")
	before := f.save(t, "b", "2")
	whole := f.save(t, "c", "3")
	torn := [][]byte{append(slices.Clone(before), make([]byte, 40)...)}
	for n := len(before); n < len(whole); n++ {
		torn = append(torn, whole[:n])
	}
	for _, content := range torn {
		tables := fsm.NewTables()
		if err := decode(content, tables); err != nil || tables.Len() != 2 {
			t.Errorf("%d of %d bytes: %d items, %v; want the first two", len(content), len(whole), tables.Len(), err)
		}
	}
	for i := range before {
		damaged := slices.Clone(whole)
		damaged[i] ^= 0x10
		if err := decode(damaged, fsm.NewTables()); !errors.Is(err, fsm.ErrCorrupt) {
			t.Errorf("byte %d changed: %v; want ErrCorrupt", i, err)
		}
	}
}

func TestRemovedFileIsWrittenAgainWhole(t *testing.T) {
	f := newFixture(t)
	f.save(t, "a", "1")
	if err := os.Remove(f.path); err != nil {
		t.Fatal(err)
	}
	f.save(t, "b", "2")
	if tables, _, err := Read(f.path); err != nil || tables.Len() != 2 {
		t.Errorf("Read = %d items, %v; want 2", tables.Len(), err)
	}
}

func FuzzDecode(f *testing.F) {
	file := newFixture(f)
	f.Add(file.save(f, "a", "1"))
	f.Add(file.save(f, "a", ""))
	f.Fuzz(func(t *testing.T, content []byte) {
		err := decode(content, fsm.NewTables())
		if err != nil && !errors.Is(err, fsm.ErrCorrupt) && !errors.Is(err, fsm.ErrVersion) {
			t.Errorf("error %q is neither ErrCorrupt nor ErrVersion", err)
		}
	})
}
