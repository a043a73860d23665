package store

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
)

// written is a store whose entries are all ahead of bolt, and its file.
func written(t *testing.T, writes ...[]*raft.Log) (dir string, file []byte) {
	t.Helper()
	dir = memoryDir(t)
	s := open(t, dir)
	for _, logs := range writes {
		mustStore(t, s, logs)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	file, err := os.ReadFile(filepath.Join(dir, walFile))
	if err != nil {
		t.Fatal(err)
	}
	return dir, file
}

func putAhead(t *testing.T, dir string, file []byte) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(dir, walFile), file, 0o600); err != nil {
		t.Fatal(err)
	}
}

// Power fails during a write: of its sectors some are on the disk, in no order.
// What was stored before is whole, what was being stored is there or not, and the
// store goes on.
func TestCutWriteTakesNothingWithIt(t *testing.T) {
	before, during := entries(1, 40, 200), entries(41, 60, 300)
	_, old := written(t, before[:10], before[10:])
	_, done := written(t, before[:10], before[10:], during)
	var changed []int
	for at := 0; at < walSize; at += sectorSize {
		if !slices.Equal(old[at:at+sectorSize], done[at:at+sectorSize]) {
			changed = append(changed, at)
		}
	}
	if len(changed) < 10 {
		t.Fatalf("the write took %d sectors; want a dozen", len(changed))
	}
	random := rand.New(rand.NewPCG(1, 2))
	for range 50 {
		dir, file := written(t, before[:10], before[10:])
		arrived := 0
		for _, at := range changed {
			if random.IntN(8) > 0 {
				copy(file[at:at+sectorSize], done[at:])
				arrived++
			}
		}
		putAhead(t, dir, file)
		s := open(t, dir)
		want := before
		if arrived == len(changed) {
			want = slices.Concat(before, during)
		}
		requireBounds(t, s, 1, uint64(len(want)))
		requireLogs(t, s, want)
		next := uint64(len(want)) + 1
		after := entries(next, next+5, 100)
		mustStore(t, s, after)
		requireLogs(t, reopen(t, s), slices.Concat(want, after))
	}
}

func TestTurnedBitsAheadAreNoticed(t *testing.T) {
	all := entries(1, 30, 100)
	dir, file := written(t, all[:10], all[10:20], all[20:])
	used := 0 // the first lap has only zeros behind it
	for !slices.Equal(file[used:used+sectorSize], make([]byte, sectorSize)) {
		used += sectorSize
	}
	random := rand.New(rand.NewPCG(3, 4))
	for at := 0; at < used; at += 1 + random.IntN(40) {
		flipped := slices.Clone(file)
		flipped[at] ^= 1 << random.IntN(8)
		putAhead(t, dir, flipped)
		requireDamage(t, dir, walFile)
	}
	for _, length := range []int{0, 1, used, walSize - 1} {
		putAhead(t, dir, file[:length])
		requireDamage(t, dir, walFile)
	}
	lost := slices.Clone(file) // a sector that the disk never wrote, though it said so
	clear(lost[2*sectorSize : 3*sectorSize])
	putAhead(t, dir, lost)
	requireDamage(t, dir, "is missing before write")
	if err := os.Remove(filepath.Join(dir, walFile)); err != nil {
		t.Fatal(err)
	}
	requireDamage(t, dir, "it is missing beside the log")
	putAhead(t, dir, file)
	requireLogs(t, open(t, dir), all)
}

// Entries go to bolt lap by lap, and wherever they are they are read.
func TestLapsOfTheWriteAheadFile(t *testing.T) {
	s := open(t, memoryDir(t))
	var all []*raft.Log
	for len(all) < 1500 {
		next := entries(uint64(len(all))+1, uint64(len(all))+25, 8<<10)
		mustStore(t, s, next)
		all = append(all, next...)
	}
	if last, err := s.disk.boltDisk.LastIndex(); err != nil || last < 500 || last == 1500 {
		t.Errorf("bolt has entries up to %d, %v; want most of them", last, err)
	}
	requireLogs(t, s, all)
	s = reopen(t, s)
	requireBounds(t, s, 1, 1500)
	requireLogs(t, s, all)
	// More than the file can hold in one write.
	large := entries(1501, 2100, 8<<10)
	mustStore(t, s, large)
	requireLogs(t, reopen(t, s), slices.Concat(all, large))
}

func FuzzReadEntries(f *testing.F) {
	f.Add(encodeEntries(entries(1, 3, 10)))
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, data []byte) {
		logs, err := readEntries(data)
		if err != nil {
			return
		}
		again, err := readEntries(encodeEntries(logs))
		if err != nil || len(again) != len(logs) {
			t.Fatalf("read again: %d entries, %v; want %d", len(again), err, len(logs))
		}
		for i := range logs {
			if !sameLog(*again[i], *logs[i]) {
				t.Fatalf("entry %d = %+v; want %+v", i, again[i], logs[i])
			}
		}
	})
}

// FuzzRecall changes a few sectors of a whole file: what is found is what was
// written, from the first write on, or an error.
func FuzzRecall(f *testing.F) {
	content := make([]byte, walSize)
	var want []string
	for i := range 6 {
		data := strings.Repeat(fmt.Sprint("write ", i), 1+60*i)
		want = append(want, data)
	}
	at := 0
	for i, data := range append([]string{""}, want...) {
		rest := []byte(data)
		for more := true; more; at += sectorSize {
			part := rest[:min(len(rest), sectorRoom)]
			rest = rest[len(part):]
			more = len(rest) > 0
			flags := uint16(sectorFinal)
			if more {
				flags = 0
			}
			putSector(content[at:], uint64(i)+7, flags, part)
		}
	}
	f.Add(uint16(0), []byte{})
	f.Add(uint16(5*sectorSize), make([]byte, sectorSize))
	f.Fuzz(func(t *testing.T, from uint16, patch []byte) {
		changed := content
		if len(patch) > 0 {
			changed = slices.Clone(content)
			copy(changed[from:], patch)
		}
		writes, err := new(wal).recall(changed)
		if err != nil {
			return
		}
		for i, data := range writes[min(1, len(writes)):] {
			if i >= len(want) || string(data) != want[i] {
				t.Fatalf("write %d = %.40q", i, data)
			}
		}
	})
}

// Power fails when bolt has what the file has and the file does not know it yet.
// What is removed afterwards must not come back from the file.
func TestRemovedEntriesDoNotComeBackFromTheFile(t *testing.T) {
	all := entries(1, 20, 100)
	dir, file := written(t, all)
	s := open(t, dir)
	settle(t, s)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	putAhead(t, dir, file)
	s = open(t, dir)
	if err := s.DeleteRange(15, 20); err != nil {
		t.Fatal(err)
	}
	s = reopen(t, s)
	requireBounds(t, s, 1, 14)
	next := entries(15, 17, 50)
	mustStore(t, s, next)
	requireLogs(t, reopen(t, s), append(all[:14:14], next...))
}
