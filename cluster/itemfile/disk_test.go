package itemfile

import (
	"os"
	"slices"
	"testing"
)

func TestLoadHasWhatWasWrittenAfterPreload(t *testing.T) {
	for name, meanwhile := range map[string]func(f fixture, whole []byte) error{
		"the rest of a frame": func(f fixture, whole []byte) error { return f.appendFrames(whole[len(whole)-3:]) },
		"a new file": func(f fixture, _ []byte) error {
			first, _ := f.tables.Get("t", "a")
			f.tables.Remove(first)

			return f.Rewrite(f.tables)
		},
	} {
		f := newFixture(t)
		f.save(t, "a", "1")
		whole := f.save(t, "b", "2")

		disk := NewDisk(f.path)
		for _, err := range []error{os.Truncate(f.path, int64(len(whole)-3)), disk.Preload(), meanwhile(f, whole)} {
			if err != nil {
				t.Fatal(err)
			}
		}
		f.save(t, "c", "3")

		items, _, _, err := disk.Load()
		if err != nil || !slices.Equal(slices.Collect(items.All()), slices.Collect(f.tables.All())) {
			t.Errorf("after %s: Load = %v, or other items than were saved", name, err)
		}
	}
}

func TestItemsThatAnOlderReleaseLeftPendingAreLoaded(t *testing.T) {
	f := newFixture(t)
	f.save(t, "a", "1")
	if err := os.Rename(f.path, f.path+pendingSuffix); err != nil {
		t.Fatal(err)
	}

	items, owner, _, err := NewDisk(f.path).Load()
	if err != nil || items.Len() != 1 || owner != "redis srsx" {
		t.Errorf("Load = %q, %v; want the item and its owner", owner, err)
	}
}
