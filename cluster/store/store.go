package store

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

const (
	logFile      = "raft.db"
	cacheEntries = 256 // up to 16 KB each; replication reads the newest
)

// Options configures [Open]. Zero values select the defaults.
type Options struct {
	// LockTimeout is how long Open waits for another process to release the directory; default 2 s.
	LockTimeout time.Duration

	// OnStall is called when a write exceeds stallLimit, and OnRecover when no write is overdue any
	// more. The calls alternate and never overlap.
	OnStall, OnRecover func(Stall)

	// Logger is for raft's snapshot store; nil discards.
	Logger hclog.Logger
}

// Store holds the log, stable store and snapshots of one peer. It is safe for concurrent use.
type Store struct {
	path      string // of the log file
	lock      *os.File
	disk      *boltDisk
	watched   *watchdog
	cached    *raft.LogCache
	snapshots *snapshots

	staged atomic.Uint64 // commit index for the next StoreLogs

	settingMu sync.Mutex // serializes Set; readers must not wait for the disk
	settings  atomic.Pointer[settings]
}

var (
	_ raft.CommitTrackingLogStore = (*Store)(nil)
	_ raft.MonotonicLogStore      = (*Store)(nil)
	_ raft.StableStore            = (*Store)(nil)
)

// Open creates and locks dir and verifies the log and snapshots in it. It returns [ErrLocked] if
// another process uses dir, and [ErrDamaged] with the file name and advice if verification fails.
func Open(dir string, o Options) (*Store, error) {
	o.LockTimeout = cmp.Or(o.LockTimeout, 2*time.Second)
	o.Logger = cmp.Or(o.Logger, hclog.NewNullLogger())
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("create raft directory: %w", err)
	}
	lock, err := lockDir(dir, o.LockTimeout)
	if err != nil {
		return nil, fmt.Errorf("lock %s: %w", dir, err)
	}
	s := &Store{path: filepath.Join(dir, logFile), lock: lock}
	if err := s.open(dir, o); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

func (s *Store) open(dir string, o Options) (err error) {
	s.snapshots, err = openSnapshots(dir, o.Logger)
	if err != nil {
		return err
	}
	found, err := s.snapshots.scan()
	if err != nil {
		return err
	}
	err = s.openLog(found, o.LockTimeout)
	if err != nil {
		return err
	}
	s.watched = &watchdog{disk: s.disk, onStall: o.OnStall, onRecover: o.OnRecover}
	s.cached, err = raft.NewLogCache(cacheEntries, skipWrites{s.watched})
	if err != nil {
		return err
	}
	err = s.migrateWAL(filepath.Join(dir, walFile))
	if err != nil {
		return fmt.Errorf("move %s into %s: %w", walFile, s.path, err)
	}
	err = catchPanic(func() error { return s.verify(found) })
	if err != nil && !errors.Is(err, ErrDamaged) {
		return damaged(s.path, err)
	}
	return err
}

// openLog creates the log in a new directory, or inspects and opens the existing one.
func (s *Store) openLog(found snapshotScan, lockTimeout time.Duration) error {
	_, err := os.Stat(s.path)
	_, walErr := os.Stat(filepath.Join(filepath.Dir(s.path), walFile))
	wasUsed := found.any() || walErr == nil
	switch {
	case errors.Is(err, fs.ErrNotExist) && wasUsed:
		return damaged(s.path, errors.New("the log is missing from a directory that was in use"))
	case errors.Is(err, fs.ErrNotExist):
		err = createLog(s.path, lockTimeout)
	case err == nil:
		err = inspect(s.path)
	}
	if err != nil {
		return err
	}
	s.disk, err = openBolt(s.path, lockTimeout)
	if err != nil {
		return err
	}
	err = catchPanic(s.loadSettings)
	if err != nil {
		return damaged(s.path, fmt.Errorf("raft's term and vote: %w", err))
	}
	return nil
}

// verify reads every entry, because raft would panic on an unreadable one. It also stages the last
// commit index, so that the next write does not lower it.
func (s *Store) verify(found snapshotScan) error {
	first, last, err := s.bounds()
	if err != nil {
		return err
	}
	for index := max(first, 1); index <= last; index++ {
		_, commit, err := s.read(index)
		if errors.Is(err, raft.ErrLogNotFound) {
			return fmt.Errorf("entry %d of %d to %d is missing", index, first, last)
		}
		if err != nil {
			return err
		}
		s.staged.Store(commit)
	}
	return found.checkLog(first, last, s.path)
}

// read returns an unsealed entry and its commit index.
func (s *Store) read(index uint64) (raft.Log, uint64, error) {
	// Use a fresh value: the decoder overwrites existing slices, which may belong to the cache.
	var l raft.Log
	if err := s.cached.GetLog(index, &l); err != nil {
		if errors.Is(err, raft.ErrLogNotFound) {
			return l, 0, raft.ErrLogNotFound // raft compares with ==
		}
		return l, 0, fmt.Errorf("read entry %d of %s: %w", index, s.path, err)
	}
	commit, err := unseal(&l)
	if err == nil && l.Index != index {
		err = fmt.Errorf("contains index %d", l.Index)
	}
	if err != nil {
		return l, 0, damaged(s.path, fmt.Errorf("entry %d: %w", index, err))
	}
	return l, commit, nil
}

// Snapshots returns the snapshot store.
func (s *Store) Snapshots() raft.SnapshotStore { return s.snapshots }

// Close waits for all writes, even stalled ones, and unlocks the directory. It is idempotent.
func (s *Store) Close() error {
	defer s.lock.Close() //nolint:errcheck // read-only

	if s.disk == nil {
		return nil
	}
	return s.disk.Close()
}
