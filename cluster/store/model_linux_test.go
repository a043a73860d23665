//go:build full && !race

package store

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// model is the expected content of a store. It is immutable.
type model struct {
	logs     []*raft.Log // without a gap
	term     uint64
	vote     string
	snapshot uint64 // index of the newest
}

// change is one call by raft and the resulting model.
type change struct {
	do    func(*Store) error
	after model
}

func (h model) last() uint64 {
	if len(h.logs) == 0 {
		return h.snapshot
	}
	return h.logs[len(h.logs)-1].Index
}

// next is a change that raft could make. It depends on nothing but r and h.
func (h model) next(r *rand.Rand) change {
	after := h
	switch n := r.IntN(20); {
	case n < 2:
		after.term++
		return change{func(s *Store) error { return s.SetUint64([]byte("CurrentTerm"), after.term) }, after}
	case n < 4:
		after.vote = fmt.Sprint("peer-", r.IntN(1000))
		return change{func(s *Store) error { return s.Set([]byte("LastVoteCand"), []byte(after.vote)) }, after}
	case n < 6 && len(h.logs) > 5: // a new leader truncates the tail
		left := len(h.logs) - 1 - r.IntN(5)
		after.logs = h.logs[:left:left]
		return change{func(s *Store) error { return s.DeleteRange(h.logs[left].Index, h.last()) }, after}
	case n < 7 && h.last() > h.snapshot:
		after.snapshot = h.last()
		return change{func(s *Store) error { return snapshotAt(s, after.snapshot) }, after}
	case n < 8 && len(h.logs) > 5 && h.logs[5].Index <= h.snapshot:
		after.logs = h.logs[5:]
		return change{func(s *Store) error { return s.DeleteRange(h.logs[0].Index, h.logs[4].Index) }, after}
	case n < 9: // overflow pages, and the file grows
		return h.stored(r, 8, 16<<10)
	default:
		return h.stored(r, 1+r.IntN(8), 1+r.IntN(1500))
	}
}

func (h model) stored(r *rand.Rand, count, size int) change {
	after := h
	after.logs = slices.Clone(h.logs)
	for range count {
		index := after.last() + 1
		data := bytes.Repeat([]byte{byte(r.Uint32())}, size)
		after.logs = append(after.logs, &raft.Log{Index: index, Term: h.term, Data: data, AppendedAt: time.Unix(1e9, int64(index))})
	}
	return change{func(s *Store) error { return s.StoreLogs(after.logs[len(h.logs):]) }, after}
}

func snapshotAt(s *Store, index uint64) error {
	sink, err := s.Snapshots().Create(1, index, 1, raft.Configuration{}, 1, nil)
	if err != nil {
		return err
	}
	_, err = fmt.Fprint(sink, "all up to ", index)
	return errors.Join(err, sink.Close())
}

func readModel(t *testing.T, s *Store) model {
	t.Helper()
	h := model{}
	h.term, _ = s.GetUint64([]byte("CurrentTerm"))
	vote, _ := s.Get([]byte("LastVoteCand"))
	h.vote = string(vote)
	if list, err := s.Snapshots().List(); err == nil && len(list) > 0 {
		h.snapshot = list[0].Index
	}
	first, last, err := s.bounds()
	for index := max(first, 1); index <= last && err == nil; index++ {
		l := &raft.Log{}
		err = s.GetLog(index, l)
		h.logs = append(h.logs, l)
	}
	if err != nil {
		t.Fatal(err)
	}
	return h
}

// compare returns how a store differs.
func (h model) compare(s *Store) error {
	first, last, err := s.bounds()
	if count := uint64(len(h.logs)); err != nil || (count == 0 && last != 0) || (count > 0 && (last != h.last() || first != h.logs[0].Index)) {
		return fmt.Errorf("entries %d to %d, %w; want %d to %d", first, last, err, h.last()-count+1, h.last())
	}
	for _, want := range h.logs {
		var got raft.Log
		err = s.GetLog(want.Index, &got)
		if err != nil || !sameLog(got, *want) {
			return fmt.Errorf("entry %d of term %d, %w; want that of term %d", want.Index, got.Term, err, want.Term)
		}
	}
	term, err := s.GetUint64([]byte("CurrentTerm"))
	if term != h.term || (h.term > 0 && err != nil) {
		return fmt.Errorf("term %d, %w; want %d", term, err, h.term)
	}
	vote, err := s.Get([]byte("LastVoteCand"))
	if string(vote) != h.vote || (h.vote != "" && err != nil) {
		return fmt.Errorf("vote %q, %w; want %q", vote, err, h.vote)
	}
	list, err := s.Snapshots().List()
	if err != nil || (len(list) == 0 && h.snapshot > 0) || (len(list) > 0 && list[0].Index != h.snapshot) {
		return fmt.Errorf("%d snapshots, %w; want the newest to be %d", len(list), err, h.snapshot)
	}
	return nil
}
