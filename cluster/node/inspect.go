package node

import (
	"errors"
	"io/fs"
	"os"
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

// CheckRecovery validates the directory's peers.json, if it has one.
func (d *DataDir) CheckRecovery() error {
	if _, err := readPeers(d.Path(peersFile), d.nodeID); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
