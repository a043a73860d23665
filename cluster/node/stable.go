package node

import (
	"bytes"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"srsx/cluster/internal/async"
)

// retryingStableStore retries a failed write until it succeeds, and the peer is fenced meanwhile.
// Raft would panic if it could not store its term, which would cut all media.
type retryingStableStore struct {
	raft.StableStore

	refusal atomic.Pointer[error] // non-nil during retries
	failing chan bool             // capacity 1; the latest state of the disk
	down    <-chan struct{}       // closed after the call of raft.Shutdown
	writing chan struct{}         // serializes writes; unlike a mutex, it lets a fake clock advance
}

// Set skips an unchanged value, as SetUint64 does. Raft rewrites its term at every start, which
// must work on a full disk.
func (s *retryingStableStore) Set(key, value []byte) error {
	if old, err := s.Get(key); err != nil || !bytes.Equal(old, value) {
		s.retry(func() error { return s.StableStore.Set(key, value) })
	}
	return nil
}

func (s *retryingStableStore) SetUint64(key []byte, value uint64) error {
	if old, err := s.GetUint64(key); err != nil || old != value {
		s.retry(func() error { return s.StableStore.SetUint64(key, value) })
	}
	return nil
}

func (s *retryingStableStore) retry(write func() error) {
	s.writing <- struct{}{}
	defer func() { <-s.writing }()
	err := write()
	if err == nil {
		return
	}
	s.refusal.Store(new(err))
	defer s.refusal.Store(nil)
	async.SendLatest(s.failing, true)
	for err != nil {
		select {
		case <-time.After(diskRetryPause):
			err = write()
		case <-s.down:
			// Raft must not continue as if the write had succeeded, and it panics on an error.
			runtime.Goexit()
		}
	}
	async.SendLatest(s.failing, false)
}
