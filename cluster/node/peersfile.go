package node

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"
)

// The files of a manual recovery, in Config.RecoveryDir.
const (
	peersFile     = "peers.json"
	peersInfo     = "peers.info"
	peersIngested = "peers.json.ingested"
)

const peersHelp = `When a majority of the peers is lost for good, the rest can go on without them:

1. Stop all peers that are left.
2. On each of them put a file peers.json beside this file, the same on all, that
   lists those that are left:

   [
     {"id": "<node id>", "address": "<host:port of -cluster>", "non_voter": false}
   ]

   The node id is in the file node-id of each peer's data directory.
3. Start them. Each reads the file once and renames it to peers.json.ingested.

All entries in the logs count as agreed then, also those that no majority had.
`

// recoverPeers replaces the membership with peers.json, if it exists, and renames the file. It is
// safe to repeat after a crash between the two steps.
func recoverPeers(c Config, logs *logStore, snapshots *readableSnapshots) error {
	if c.RecoveryDir == "" {
		return nil
	}
	if err := writePeersInfo(filepath.Join(c.RecoveryDir, peersInfo)); err != nil {
		return err
	}
	path := filepath.Join(c.RecoveryDir, peersFile)
	configuration, err := readPeers(path, c.ID)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	m := newMachine(nopObserver{}, c.Log)
	if _, err := restoreLatest(m, logs, snapshots); err != nil {
		return err
	}
	if err := raft.RecoverCluster(c.raftConfig(), m, logs, c.Stable, snapshots, c.Transport, configuration); err != nil {
		return fmt.Errorf("recover by %s: %w", path, err)
	}
	if err := os.Rename(path, filepath.Join(c.RecoveryDir, peersIngested)); err != nil {
		return fmt.Errorf("mark %s as done: %w", path, err)
	}
	c.Log.Warn("membership replaced by file", "file", path, "servers", len(configuration.Servers))
	return nil
}

func writePeersInfo(path string) error {
	_, err := os.Stat(path)
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := os.WriteFile(path, []byte(peersHelp), 0o600); err != nil {
		return fmt.Errorf("write help for recovery: %w", err)
	}
	return nil
}
