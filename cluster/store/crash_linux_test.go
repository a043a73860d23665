//go:build full && !race

package store

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"srsx/test/kit/disktest"
)

var (
	workloadDir  = flag.String("workload", "", "for a recording: change the store in this directory")
	workloadSeed = flag.Uint64("workload.seed", 0, "by this seed")
)

// changes is the length of one workload.
const changes = 60

// After a crash or power loss, every acknowledged change is present and none is partial. The test
// records the system calls of a workload and opens the files as a crash could have states them. Some
// of those states then run a second workload.
//
// It is not built with the race detector: it has one goroutine and would take minutes.
func TestAcknowledgedChangesSurviveEveryCrash(t *testing.T) {
	if *workloadDir != "" {
		runWorkload(t)
		return
	}
	r := rand.New(rand.NewPCG(11, 12))
	states := crash(t, disktest.MemoryDir(t), r, 50)
	for range 3 {
		dir := disktest.MemoryDir(t)
		states[r.IntN(len(states))].write(t, dir)
		crash(t, dir, r, 30)
	}
}

// runWorkload is the recorded process.
func runWorkload(t *testing.T) {
	t.Helper()
	s := open(t, *workloadDir)
	r := rand.New(rand.NewPCG(*workloadSeed, 1))
	h := readModel(t, s)
	for range changes {
		c := h.next(r)
		if err := c.do(s); err != nil {
			t.Fatal(err)
		}
		h = c.after
		if _, err := os.Stdout.WriteString(ackLine); err != nil {
			t.Fatal(err)
		}
	}
}

// crash records a workload in dir and checks a crash at random points. It returns the crash states.
func crash(t *testing.T, dir string, r *rand.Rand, moments int) (states []*files) {
	t.Helper()
	seed := r.Uint64()
	now := readFiles(t, dir)
	ops := record(t, dir, "-test.run=^"+t.Name()+"$", "-workload="+dir, "-workload.seed="+strconv.FormatUint(seed, 10))
	start := disktest.MemoryDir(t)
	try := filepath.Join(disktest.MemoryDir(t), "raft")
	now.write(t, start)
	expected := []model{readModel(t, open(t, start))} // by number of changes
	for plan := rand.New(rand.NewPCG(seed, 1)); len(expected) <= changes; {
		expected = append(expected, expected[len(expected)-1].next(plan).after)
	}
	chosen := make(map[int]bool)
	for range moments {
		chosen[r.IntN(len(ops))] = true
	}
	done := 0
	for i, a := range ops {
		now.do(a)
		if a.kind == opAck {
			done++
		}
		if !chosen[i] {
			continue
		}
		lost := []int{0, 50, 100}[r.IntN(3)] // percent
		killed := now.freeze(now.names(), always)
		unpowered := now.freeze(now.versions[r.IntN(len(now.versions))], func() bool { return r.IntN(100) >= lost })
		for how, files := range []*files{killed, unpowered} {
			files.write(t, try)
			when := fmt.Sprintf("%s after %d changes and %s", []string{"killed", "without power"}[how], done, a)
			check(t, try, when, expected[done:min(done+2, len(expected))])
			states = append(states, files)
		}
	}
	if done != changes {
		t.Fatalf("recorded %d changes in %d acts; want %d", done, len(ops), changes)
	}
	return states
}

// check requires the store in dir to match one of the expected models.
func check(t *testing.T, dir, when string, expected []model) {
	t.Helper()
	defer func() { _ = os.RemoveAll(dir) }()
	s, err := Open(dir, Options{})
	if err != nil {
		t.Errorf("%s: %v", when, err)
		return
	}
	defer func() { _ = s.Close() }()
	var mismatches []error
	for _, h := range expected {
		mismatches = append(mismatches, h.compare(s))
	}
	if !slices.Contains(mismatches, nil) {
		t.Errorf("%s: %v", when, errors.Join(mismatches...))
	}
}

// files models a directory with its synced and unsynced changes.
type files struct {
	// versions holds each listing since the last directory sync, the current one last. A nil
	// content is a directory.
	versions []map[string]*content
}

// content is the data of one inode.
type content struct {
	durable []byte
	pending []fileOp // writes and truncations since the last sync
}

func always() bool { return true }

// with returns the synced data plus the unsynced sectors that keep selects.
func (c *content) with(keep func() bool) []byte {
	if len(c.pending) == 0 {
		return c.durable
	}
	b := bytes.Clone(c.durable)
	resize := func(size int) { b = append(b[:min(size, len(b))], make([]byte, max(0, size-len(b)))...) }
	for _, a := range c.pending {
		if a.kind == opTruncate && keep() {
			resize(int(a.at))
		}
		for from := 0; from < len(a.data); {
			at := int(a.at) + from
			to := min(len(a.data), from+sectorSize-at%sectorSize)
			if keep() {
				resize(max(len(b), int(a.at)+to))
				copy(b[at:], a.data[from:to])
			}
			from = to
		}
	}
	return b
}

func (f *files) names() map[string]*content { return f.versions[len(f.versions)-1] }

func (f *files) do(a fileOp) {
	file := f.names()[a.path]
	switch {
	case a.kind == opAck || (a.kind == opCreate && file != nil):
		return
	case a.kind == opWrite || a.kind == opTruncate:
		file.pending = append(file.pending, a)
		return
	case a.kind == opSync && file != nil:
		file.durable = file.with(always)
		file.pending = nil
		return
	}
	next := maps.Clone(f.names())
	switch a.kind {
	case opSync: // a directory
		f.versions = nil
	case opCreate:
		next[a.path] = &content{}
	case opMkdir:
		next[a.path] = nil
	case opRemove:
		delete(next, a.path)
	case opRename:
		for path, c := range f.names() {
			if below, ok := strings.CutPrefix(path, a.path); ok && (below == "" || below[0] == '/') {
				delete(next, path)
				next[a.to+below] = c
			}
		}
	default:
	}
	f.versions = append(f.versions, next)
}

// freeze returns the state after a crash that preserves names and the sectors that keep selects.
func (f *files) freeze(names map[string]*content, keep func() bool) *files {
	frozen := make(map[string]*content)
	for _, path := range slices.Sorted(maps.Keys(names)) {
		frozen[path] = nil
		if c := names[path]; c != nil {
			frozen[path] = &content{durable: c.with(keep)}
		}
	}
	return &files{versions: []map[string]*content{frozen}}
}

// write writes all of the files below dir.
func (f *files) write(t *testing.T, dir string) {
	t.Helper()
	for _, path := range slices.Sorted(maps.Keys(f.names())) {
		target := filepath.Join(dir, path)
		c := f.names()[path]
		folder := filepath.Dir(target)
		if c == nil {
			folder = target
		}
		err := os.MkdirAll(folder, 0o700)
		if err == nil && c != nil {
			err = os.WriteFile(target, c.with(always), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

func readFiles(t *testing.T, dir string) *files {
	t.Helper()
	names := make(map[string]*content)
	err := filepath.WalkDir(dir, func(path string, d os.DirEntry, err error) error {
		if err != nil || path == dir {
			return err
		}
		below, err := filepath.Rel(dir, path)
		names[below] = nil
		if err == nil && !d.IsDir() {
			names[below] = &content{}
			names[below].durable, err = os.ReadFile(path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return &files{versions: []map[string]*content{names}}
}
