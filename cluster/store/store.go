package store

import (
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
	walFile    = "raft.wal"
	cacheEntries = 256 // up to 16 KB each; replication reads the newest
)

// Options configures [Open]. Zero values select the defaults.
type Options struct {
	// LockTimeout is how long Open waits for another process to release the directory; default 2 s.
	LockTimeout time.Duration

	// MaxAppendEntries is the raft.Config field of the same name, 64 by default
	// as in raft. It decides how much raft may replay at its start: see [MaxReplay].
	MaxAppendEntries int

	// StallLimit is how long a write may take before OnStall; 4 s by default.
	StallLimit time.Duration

	// OnStall is called when a write exceeds stallLimit, and OnRecover when no write is overdue any
	// more. The calls alternate and never overlap.
	OnStall, OnRecover func(Stall)

	// Logger is for raft's snapshot store; nil discards.
	Logger hclog.Logger
}

func (o Options) withDefaults() Options {
	if o.LockTimeout == 0 {
		o.LockTimeout = 2 * time.Second
	}
	if o.MaxAppendEntries == 0 {
		o.MaxAppendEntries = raft.DefaultConfig().MaxAppendEntries
	}
	if o.StallLimit == 0 {
		o.StallLimit = 4 * time.Second
	}
	if o.OnStall == nil {
		o.OnStall = func(Stall) {}
	}
	if o.OnRecover == nil {
		o.OnRecover = func(Stall) {}
	}
	if o.Logger == nil {
		o.Logger = hclog.NewNullLogger()
	}
	return o
}

// Store holds the log, stable store and snapshots of one peer. It is safe for concurrent use.
type Store struct {
	path      string // of the log file
	lock      *os.File
	disk      *ahead
	watched   *watchdog
	cached    *raft.LogCache
	snapshots *snapshots

	staged  atomic.Uint64 // commit index for the next StoreLogs
	promise uint64        // GetCommitIndex never says more: see MaxReplay

	settingMu sync.Mutex // serializes Set; readers must not wait for the disk
	settings  atomic.Pointer[settings]

	closeOnce sync.Once
	closeErr  error
}

var (
	_ raft.CommitTrackingLogStore = (*Store)(nil)
	_ raft.MonotonicLogStore      = (*Store)(nil)
	_ raft.StableStore            = (*Store)(nil)
)

// Open creates and locks dir and verifies the log and snapshots in it. It returns [ErrLocked] if
// another process uses dir, and [ErrDamaged] with the file name and advice if verification fails.
func Open(dir string, o Options) (*Store, error) {
	o = o.withDefaults()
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
	if s.snapshots, err = openSnapshots(dir, o.Logger); err != nil {
		return err
	}
	found, err := s.snapshots.scan()
	if err != nil {
		return err
	}
	if err = s.openLog(found, o.LockTimeout); err != nil {
		return err
	}
	s.watched = watch(s.disk, o.StallLimit, o.OnStall, o.OnRecover)
	if s.cached, err = raft.NewLogCache(cacheEntries, skipWrites{s.watched}); err != nil {
		return err
	}
	first, last, err := s.verify()
	if err != nil {
		return err
	}
	if err = found.checkLog(first, last, s.path); err != nil {
		return err
	}
	s.promise = found.usable + MaxReplay(o.MaxAppendEntries)
	return nil
}

// openLog creates the log in a new directory, or inspects and opens the existing one.
func (s *Store) openLog(found snapshotScan, lockTimeout time.Duration) error {
	_, err := os.Stat(s.path)
	_, noAhead := os.Stat(s.beside(walFile))
	switch {
	case errors.Is(err, fs.ErrNotExist) && (found.any() || noAhead == nil):
		return damaged(s.path, errors.New("the log is missing from a directory that was in use"))
	case errors.Is(err, fs.ErrNotExist):
		err = createLog(s.path, lockTimeout)
	case err == nil:
		err = inspect(s.path)
	}
	if err != nil {
		return err
	}
	bolt, err := openBolt(s.path, lockTimeout)
	if err != nil {
		return err
	}
	if err = s.openAhead(bolt); err != nil {
		return errors.Join(err, bolt.Close())
	}
	return nil
}

// openAhead opens the write-ahead file, which is made the first time. A setting
// says that it was: if it is gone later, so are entries.
func (s *Store) openAhead(bolt *boltDisk) (err error) {
	if err = catchPanic(func() error { return s.loadSettings(bolt) }); err != nil {
		return damaged(s.path, err)
	}
	path := s.beside(walFile)
	known := *s.settings.Load()
	if _, made := known[walKey]; !made {
		if err = createWAL(path); err != nil {
			return err
		}
		next := known.with(walKey, []byte{1})
		if err = bolt.Set([]byte(settingsKey), next.encode()); err != nil {
			return fmt.Errorf("store settings in %s: %w", s.path, err)
		}
		s.settings.Store(&next)
	}
	s.disk, err = openAhead(path, bolt)
	return err
}

func (s *Store) beside(name string) string { return filepath.Join(filepath.Dir(s.path), name) }

// verify reads every entry once. Raft panics on an entry that it
// cannot read; here the operator gets an error instead.
func (s *Store) verify() (first, last uint64, err error) {
	err = catchPanic(func() (err error) {
		if first, err = s.disk.FirstIndex(); err != nil {
			return err
		}
		if last, err = s.disk.LastIndex(); err != nil {
			return err
		}
		return s.readAll(first, last)
	})
	if err != nil && !errors.Is(err, ErrDamaged) {
		err = damaged(s.path, err)
	}
	return first, last, err
}

// readAll also stages the commit index of the newest entry: what is stored next
// without a word from raft must not say less.
func (s *Store) readAll(first, last uint64) error {
	for index := max(first, 1); index <= last; index++ {
		_, commit, err := s.read(s.disk, index)
		if errors.Is(err, raft.ErrLogNotFound) {
			return fmt.Errorf("entry %d of %d to %d is missing", index, first, last)
		}
		if err != nil {
			return err
		}
		s.staged.Store(commit)
	}
	return nil
}

// read returns an unsealed entry and its commit index.
func (s *Store) read(from interface {
	GetLog(index uint64, log *raft.Log) error
}, index uint64,
) (raft.Log, uint64, error) {
	// Use a fresh value: the decoder overwrites existing slices, which may belong to the cache.
	var l raft.Log
	if err := from.GetLog(index, &l); err != nil {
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
	s.closeOnce.Do(func() {
		var errs []error
		if s.disk != nil {
			errs = append(errs, s.disk.Close())
		}
		if s.watched != nil {
			s.watched.close()
		}
		s.closeErr = errors.Join(append(errs, s.lock.Close())...)
	})
	return s.closeErr
}
