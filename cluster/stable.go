package cluster

import (
	"bytes"
	"log/slog"
	"runtime"
	"time"

	"github.com/hashicorp/raft"
)

// insistent is the stable store as raft has it. Raft ends the process, and media with
// it, when it cannot store its term. So a write that the disk refuses does not fail: it
// is tried again until the disk takes it, and meanwhile this peer is fenced off as by a
// write that hangs.
type insistent struct {
	raft.StableStore

	log     *slog.Logger
	refuses chan bool       // of size 1: the newest word on whether the disk refuses a write
	down    <-chan struct{} // closed when raft has been told to stop
	writing chan struct{}   // a lock that can be held over a fake clock's sleep; heartbeats also write terms
}

// refusedPause is how long to wait before a write is tried again that the disk has
// refused: room is made by hand.
const refusedPause = 100 * time.Millisecond

// Set implements raft.StableStore. What is stored already needs no disk: raft stores its
// term again whenever it starts.
func (s *insistent) Set(key, value []byte) error {
	if old, err := s.Get(key); err != nil || !bytes.Equal(old, value) {
		s.insist(key, func() error { return s.StableStore.Set(key, value) })
	}
	return nil
}

// SetUint64 implements raft.StableStore.
func (s *insistent) SetUint64(key []byte, value uint64) error {
	if old, err := s.GetUint64(key); err != nil || old != value {
		s.insist(key, func() error { return s.StableStore.SetUint64(key, value) })
	}
	return nil
}

func (s *insistent) insist(key []byte, write func() error) {
	s.writing <- struct{}{}
	defer func() { <-s.writing }()
	err := write()
	if err == nil {
		return
	}
	s.log.Error("the disk refuses what raft has to store; trying until it does not", "key", string(key), "err", err)
	replaceIn(s.refuses, true)
	for err != nil {
		select {
		case <-time.After(refusedPause):
			err = write()
		case <-s.down:
			// Raft must neither go on as if it had stored this nor get an error. The
			// goroutine that waits here has nothing left to do but to end.
			runtime.Goexit()
		}
	}
	replaceIn(s.refuses, false)
}
