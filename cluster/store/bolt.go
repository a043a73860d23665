package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"time"

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	berrors "go.etcd.io/bbolt/errors"

	"srsx/cluster/internal/durable"
)

type boltDisk = raftboltdb.BoltStore

// createLog builds the file under a temporary name, so that an empty file always means damage. For
// the same reason, it already contains the settings record.
func createLog(path string, lockTimeout time.Duration) error {
	temp := path + ".new"
	if err := os.RemoveAll(temp); err != nil {
		return fmt.Errorf("create raft log: %w", err)
	}
	disk, err := openBolt(temp, lockTimeout)
	if err != nil {
		return fmt.Errorf("create raft log: %w", err)
	}
	err = disk.Set([]byte(settingsKey), settings(nil).encode())
	err = errors.Join(err, disk.Close())
	if err != nil {
		return fmt.Errorf("create raft log %s: %w", temp, err)
	}
	if err := os.Rename(temp, path); err != nil {
		return fmt.Errorf("create raft log: %w", err)
	}
	if err := durable.SyncDir(filepath.Dir(path)); err != nil { // bbolt does not
		return fmt.Errorf("create raft log: %w", err)
	}
	return nil
}

// openBolt opens a new file or one that has passed [inspect]. It still recovers from a panic.
func openBolt(path string, lockTimeout time.Duration) (disk *boltDisk, err error) {
	var file *os.File
	openFile := func(name string, flag int, mode os.FileMode) (_ *os.File, err error) {
		file, err = os.OpenFile(name, flag, mode)
		return file, err
	}
	panicked := true
	err = catchPanic(func() error {
		disk, err = raftboltdb.New(raftboltdb.Options{Path: path, BoltOptions: &bbolt.Options{
			Timeout:        lockTimeout,
			NoFreelistSync: true, // saves a page in each write; Open scans the file instead
			FreelistType:   bbolt.FreelistMapType,
			OpenFile:       openFile,
		}})
		panicked = false
		return err
	})
	switch {
	case errors.Is(err, berrors.ErrTimeout):
		return nil, fmt.Errorf("lock %s: %w", path, ErrLocked)
	case panicked:
		_ = file.Close() // releases bbolt's lock
		return nil, damaged(path, err)
	case err != nil:
		return nil, fmt.Errorf("open raft log %s: %w", path, err)
	}
	return disk, nil
}

// catchPanic turns a panic or a memory fault in f into an error. It does not cover goroutines that
// f starts.
func catchPanic(f func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("panic: %v", r)
		}
	}()
	return f()
}
