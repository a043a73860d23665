package store

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"

	"srsx/test/kit/disktest"
)

// sampleLog is a log file with some history, and its expected content.
type sampleLog struct {
	path    string
	scratch string // directory for damaged copies
	file    []byte
	logs    []*raft.Log          // from entry 1 on
	before  []*raft.Log          // the entries before the tail was replaced
	commit  map[*raft.Log]uint64 // stored with it
	pages   []uint64             // in use, besides the two meta pages
	high    uint64               // pages in use or free
	size    uint64               // of a page
}

const (
	sampleTerm = 41
	sampleVote = "peer-c"
)

func newSampleLog(t *testing.T) *sampleLog {
	t.Helper()
	dir := t.TempDir()
	s := open(t, dir)
	p := &sampleLog{path: s.path, scratch: disktest.MemoryDir(t), commit: make(map[*raft.Log]uint64)}
	store := func(logs []*raft.Log) {
		commit := logs[0].Index - 1
		if err := s.StageCommitIndex(commit); err != nil {
			t.Fatal(err)
		}
		mustStore(t, s, logs)
		for _, l := range logs {
			p.commit[l] = commit
		}
		p.logs = append(p.logs[:logs[0].Index-1], logs...)
	}
	store(entries(1, 40, 100))
	if err := s.SetUint64([]byte("CurrentTerm"), sampleTerm-1); err != nil {
		t.Fatal(err)
	}
	store(entries(41, 44, 16<<10))
	store(entries(45, 100, 120))
	// A new leader overwrites the tail. The old entries remain in free pages, with valid seals.
	p.before = slices.Clone(p.logs)
	if err := s.DeleteRange(81, 100); err != nil {
		t.Fatal(err)
	}
	for index := uint64(81); index < 110; index += 3 {
		logs := entries(index, index+2, 80)
		for _, l := range logs {
			l.Term = sampleTerm
		}
		store(logs)
	}
	if err := errors.Join(s.SetUint64([]byte("CurrentTerm"), sampleTerm), s.Set([]byte("LastVoteCand"), []byte(sampleVote)), s.Close()); err != nil {
		t.Fatal(err)
	}
	p.read(t)
	return p
}

func (p *sampleLog) read(t *testing.T) {
	t.Helper()
	var err error
	p.file, err = os.ReadFile(p.path)
	if err != nil {
		t.Fatal(err)
	}
	f := newInspector(bytes.NewReader(p.file), int64(len(p.file)))
	if err := f.run(); err != nil {
		t.Fatalf("inspect: %v", err)
	}
	for page := range f.seen {
		p.pages = append(p.pages, page)
	}
	slices.Sort(p.pages)
	p.size = f.pageSize
	p.high = f.pages
	const unused = 8 // pages beyond the high-water mark
	p.file = p.file[:min(uint64(len(p.file)), (p.high+unused)*p.size)]
}

// writeSparse writes a file whose end is a hole if it is zero.
func writeSparse(path string, content []byte) error {
	if err := os.WriteFile(path, bytes.TrimRight(content, "\x00"), 0o600); err != nil {
		return err
	}
	return os.Truncate(path, int64(len(content)))
}

// outcome is the result of opening a damaged file.
type outcome int

const (
	refused outcome = iota
	prefix          // fewer entries than were durable
	intact
)

// try opens a store with content as its log. If that succeeds, the store must hold a prefix of one
// of histories.
func (p *sampleLog) try(t *testing.T, content []byte, what string, histories ...[]*raft.Log) outcome {
	t.Helper()
	dir := filepath.Join(p.scratch, "raft")
	err := errors.Join(os.Mkdir(dir, 0o700), writeSparse(filepath.Join(dir, logFile), content))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = os.RemoveAll(dir) }() // there are hundreds
	s, err := Open(dir, Options{})
	if err != nil {
		if !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), filepath.Join(dir, logFile)) || !strings.Contains(err.Error(), recoveryAdvice) {
			t.Errorf("%s: Open = %v; want %v, the file and the advice", what, err, ErrDamaged)
		}
		return refused
	}
	defer func() { _ = s.Close() }()
	var mismatches []error
	for _, logs := range histories {
		mismatches = append(mismatches, p.compare(s, logs))
	}
	if !slices.Contains(mismatches, nil) {
		t.Errorf("%s: %v", what, errors.Join(mismatches...))
	}
	if _, last, _ := s.bounds(); last < uint64(len(p.logs)) {
		return prefix
	}
	return intact
}

func (p *sampleLog) compare(s *Store, logs []*raft.Log) error {
	first, last, err := s.bounds()
	if err != nil || first != 1 || last > uint64(len(logs)) {
		return fmt.Errorf("log from %d to %d, %w; want a prefix of 1 to %d", first, last, err, len(logs))
	}
	for _, want := range logs[:last] {
		var got raft.Log
		if err := s.GetLog(want.Index, &got); err != nil || !sameLog(got, *want) {
			return fmt.Errorf("entry %d = %+v, %w; want %+v", want.Index, got, err, want)
		}
	}
	if commit, err := s.GetCommitIndex(); err != nil || (last > 0 && commit != p.commit[logs[last-1]]) {
		return fmt.Errorf("commit index %d, %w; want that of entry %d", commit, err, last)
	}
	if term, err := s.GetUint64([]byte("CurrentTerm")); err != nil || term != sampleTerm {
		return fmt.Errorf("term %d, %w; want %d", term, err, sampleTerm)
	}
	if vote, err := s.Get([]byte("LastVoteCand")); err != nil || string(vote) != sampleVote {
		return fmt.Errorf("vote %q, %w; want %q", vote, err, sampleVote)
	}
	return nil
}

// Truncation is harmless only beyond the high-water mark.
func TestTruncatedLogIsRefused(t *testing.T) {
	p := newSampleLog(t)
	random := rand.New(rand.NewPCG(1, 2))
	lengths := []int{0, 1, 16, 80, 4095, len(p.file) - 1}
	for page := 1; page < len(p.file)/int(p.size); page++ {
		lengths = append(lengths, page*int(p.size), page*int(p.size)+random.IntN(int(p.size)))
	}
	for _, length := range lengths {
		got := p.try(t, p.file[:length], fmt.Sprintf("cut to %d of %d bytes", length, len(p.file)), p.logs)
		if used := p.high * p.size; (uint64(length) < used) != (got == refused) {
			t.Errorf("cut to %d bytes of %d ever used: outcome %d", length, used, got)
		}
	}
}

// bitFlip is one bit of the file.
type bitFlip struct {
	at  int
	bit byte
}

// region is a part of the file.
type region struct {
	name  string
	flips []bitFlip
	// refused means that every flip must be refused. Elsewhere a flip may be harmless: a value may
	// grow into padding, or a zero field may lose its name.
	refused bool
}

func (r *region) everyBit(from, to int) {
	for at := from; at < to; at++ {
		for bit := range 8 {
			r.flips = append(r.flips, bitFlip{at, 1 << bit})
		}
	}
}

// someBits flips one bit in about every 400 bytes.
func (r *region) someBits(from, to int, random *rand.Rand) {
	for at := from + random.IntN(800); at < to; at += 1 + random.IntN(800) {
		r.flips = append(r.flips, bitFlip{at, 1 << random.IntN(8)})
	}
}

func (p *sampleLog) regions(random *rand.Rand) []region {
	meta := region{name: "meta pages", refused: true}
	heads := region{name: "page headers and elements"}
	content := region{name: "keys and values"}
	unused := region{name: "free pages"}
	size := int(p.size)
	for _, at := range []int{0, size} {
		meta.everyBit(at, at+10) // the count and overflow behind it mean nothing here
		meta.everyBit(at+pageHeader, at+pageHeader+metaSize+8)
	}
	for at := 2 * size; at < len(p.file); at += size {
		h := headerOf(p.file[at:])
		switch {
		case !slices.Contains(p.pages, uint64(at/size)):
			unused.someBits(at, at+size, random)
		case h.id != uint64(at/size): // an overflow page
			content.someBits(at, at+size, random)
		default:
			elements := at + pageHeader + int(h.count)*elementSize
			heads.everyBit(at, elements)
			content.someBits(elements, at+size, random)
		}
	}
	return []region{meta, heads, content, unused}
}

// pointers returns the offsets of page numbers. A flip there may select a valid older version of
// the page.
func (p *sampleLog) pointers() map[int]bool {
	found := make(map[int]bool)
	note := func(from int) {
		for i := range 8 {
			found[from+i] = true
		}
	}
	for _, page := range p.pages {
		at := int(page * p.size)
		h := headerOf(p.file[at:])
		for i := range int(h.count) {
			element := at + pageHeader + i*elementSize
			switch {
			case h.id != page:
			case h.flags == branchPage:
				note(element + 8)
			case binary.NativeEndian.Uint32(p.file[element:]) == bucketFlag:
				note(element + int(binary.NativeEndian.Uint32(p.file[element+4:])) + len("logs"))
			}
		}
	}
	return found
}

func TestBitFlipsInSettingsAreDetected(t *testing.T) {
	stored := settings{"CurrentTerm": {0, 0, 0, 0, 0, 0, 0, 41}, "LastVoteCand": []byte("peer-c"), "empty": {}}
	record := stored.encode()
	got, err := decodeSettings(record)
	if err != nil || fmt.Sprint(got) != fmt.Sprint(stored) {
		t.Fatalf("decoded %v, %v; want %v", got, err, stored)
	}
	for i := range len(record) * 8 {
		flipped := slices.Clone(record)
		flipped[i/8] ^= 1 << (i % 8)
		if got, err := decodeSettings(flipped); err == nil {
			t.Errorf("bit %d flipped: %v; want an error", i, got)
		}
	}
	for length := range record {
		if got, err := decodeSettings(record[:length]); err == nil {
			t.Errorf("cut to %d bytes: %v; want an error", length, got)
		}
	}
}

func TestEntryUnderAnotherIndexIsRefused(t *testing.T) {
	s := open(t, t.TempDir())
	mustStore(t, s, entries(1, 5, 10))
	takeSnapshot(t, s, 10, "")
	if err := errors.Join(s.DeleteRange(1, 4), s.Close()); err != nil {
		t.Fatal(err)
	}
	db, err := bbolt.Open(s.path, 0o600, nil)
	if err != nil {
		t.Fatal(err)
	}
	err = db.Update(func(tx *bbolt.Tx) error {
		logs := tx.Bucket([]byte("logs"))
		fifth := []byte{7: 5}
		return errors.Join(logs.Put([]byte{7: 7}, slices.Clone(logs.Get(fifth))), logs.Delete(fifth))
	})
	err = errors.Join(err, db.Close())
	if err != nil {
		t.Fatal(err)
	}
	requireDamage(t, filepath.Dir(s.path), "entry 7: contains index 5")
}
