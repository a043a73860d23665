// Package node replicates the state machine with Raft. [Node] proposes commands, applies the log
// and serves reads. [DataDir] holds the peer's identity. The packages beside it provide storage,
// transport and membership, and cluster/peer wires them together.
package node

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
	"uuid"

	"srsx/cluster/internal/durable"
	"srsx/cluster/textfile"
)

// ErrLocked means that another process uses the data directory. Two peers with
// one identity would vote twice and overwrite each other's log.
var ErrLocked = errors.New("data directory is used by another process")

const (
	lockFile   = "lock"
	nodeIDFile = "node-id"
	epochFile  = "epoch"
)

// DataDir is a peer's persistent directory. It stays locked until Close or the end of the process.
type DataDir struct {
	path   string
	nodeID string
	lock   *os.File
}

// OpenDataDir creates (mode 0700) and locks path and reads the node id, which it generates on the
// first start. It returns [ErrLocked] if another process holds the lock.
func OpenDataDir(path string) (*DataDir, error) {
	if err := os.MkdirAll(path, 0o700); err != nil {
		return nil, fmt.Errorf("create data directory: %w", err)
	}
	lock, err := os.OpenFile(filepath.Join(path, lockFile), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("open lock of data directory: %w", err)
	}
	err = lockExclusively(lock)
	if err != nil {
		_ = lock.Close()
		return nil, fmt.Errorf("lock %s: %w", path, err)
	}
	return openLocked(path, lock)
}

func openLocked(path string, lock *os.File) (*DataDir, error) {
	nodeID, err := readOrMakeNodeID(path)
	if err != nil {
		_ = lock.Close()
		return nil, err
	}
	return &DataDir{path: path, nodeID: nodeID, lock: lock}, nil
}

// InheritDataDir is like OpenDataDir but takes the [DataDir.Lock] of another process. The directory
// stays locked until both have closed it.
func InheritDataDir(path string, lock *os.File) (*DataDir, error) {
	locked, err := lock.Stat()
	if err == nil {
		var current fs.FileInfo
		current, err = os.Stat(filepath.Join(path, lockFile))
		if err == nil && !os.SameFile(locked, current) {
			err = errors.New("the inherited lock belongs to another directory")
		}
	}
	if err != nil {
		_ = lock.Close()
		return nil, fmt.Errorf("inherit data directory %s: %w", path, err)
	}
	return openLocked(path, lock)
}

// Lock returns the lock file.
func (d *DataDir) Lock() *os.File { return d.lock }

// NodeID returns the UUID of this peer, the same after every restart.
func (d *DataDir) NodeID() string { return d.nodeID }

// RenewNodeID gives this peer a new identity. It must not run concurrently with NodeID.
func (d *DataDir) RenewNodeID() (err error) {
	d.nodeID, err = makeNodeID(d.Path(nodeIDFile))
	return err
}

// NextEpoch numbers a new run of this peer. It returns now in Unix milliseconds, or more than the last result if
// the clock was set back. Without a usable file, the clock alone decides.
func (d *DataDir) NextEpoch(now time.Time) uint64 {
	text, _ := os.ReadFile(d.Path(epochFile))
	last, _ := strconv.ParseUint(string(text), 10, 63)

	epoch := max(uint64(now.UnixMilli()), last+1)
	_ = os.WriteFile(d.Path(epochFile), strconv.AppendUint(nil, epoch, 10), 0o600)

	return epoch
}

// Path returns the path of a file in the directory.
func (d *DataDir) Path(name string) string { return filepath.Join(d.path, name) }

// WriteFile replaces a file in the directory, in a way that outlasts a power cut.
func (d *DataDir) WriteFile(name string, content []byte) error {
	return durable.WriteFile(d.Path(name), content)
}

// Close releases the lock.
func (d *DataDir) Close() error { return d.lock.Close() }

func readOrMakeNodeID(dir string) (string, error) {
	path := filepath.Join(dir, nodeIDFile)
	text, err := textfile.Read(path)
	if errors.Is(err, fs.ErrNotExist) {
		return makeNodeID(path)
	}
	if err != nil {
		return "", fmt.Errorf("read node id: %w", err)
	}
	id, err := uuid.Parse(strings.TrimSpace(string(text)))
	if err != nil {
		return "", fmt.Errorf("node id in %s: %w; restore the file, or remove the directory to join as a new peer", path, err)
	}
	return id.String(), nil
}

// makeNodeID writes the id atomically, because it must never change once a peer has seen it.
func makeNodeID(path string) (string, error) {
	id := uuid.New()
	if err := durable.WriteFile(path, []byte(id.String()+"\n")); err != nil {
		return "", fmt.Errorf("save node id: %w", err)
	}
	return id.String(), nil
}
