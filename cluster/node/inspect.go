package node

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// InspectDataDir reads the node id without locking or changing the directory, so a peer may be
// running in it. The result needs no Close. The error is [fs.ErrNotExist] before the first start.
func InspectDataDir(path string) (dir *DataDir, err error) {
	dir = &DataDir{path: path}
	_, err = os.Stat(dir.Path(nodeIDFile))
	if err != nil {
		return nil, err
	}
	dir.nodeID, err = readOrMakeNodeID(path)
	return dir, err
}

// IsInUse reports whether a peer runs in a data directory. It holds the lock for a moment, but changes nothing.
func IsInUse(path string) bool {
	lock, err := os.Open(filepath.Join(path, lockFile))
	if err != nil {
		return false
	}
	defer lock.Close() //nolint:errcheck // read-only

	return errors.Is(lockExclusively(lock), ErrLocked)
}

// IsLockOf reports whether a file is the [DataDir.Lock] of a directory.
func IsLockOf(lock *os.File, path string) bool {
	held, err := lock.Stat()
	if err != nil {
		return false
	}

	named, err := os.Stat(filepath.Join(path, lockFile))

	return err == nil && os.SameFile(held, named)
}

// CheckRecovery validates the directory's peers.json, if it has one.
func (d *DataDir) CheckRecovery() error {
	if _, err := readPeers(d.Path(peersFile), d.nodeID); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
