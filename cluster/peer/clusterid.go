package peer

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"uuid"

	"github.com/hashicorp/raft"

	"srsx/cluster/internal/durable"
	"srsx/cluster/membership/gossip"
	"srsx/cluster/node"
	"srsx/cluster/textfile"
	"srsx/lb/jobs"
)

const (
	clusterIDFile = "cluster-id"
	foundingFile  = "founding"
	leftFile      = "left" // exists from a leave until the next start in a cluster
)

// readClusterID returns the saved cluster UUID, or "" for a newcomer.
func readClusterID(dir *node.DataDir) (string, error) {
	text, err := textfile.Read(dir.Path(clusterIDFile))
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", fmt.Errorf("read cluster id: %w", err)
	}
	id, err := uuid.Parse(strings.TrimSpace(string(text)))
	if err != nil {
		return "", fmt.Errorf("cluster id in %s: %w", dir.Path(clusterIDFile), err)
	}
	return id.String(), nil
}

// loadIdentity sets p.id and returns the saved cluster UUID. A member that has lost its log has
// forgotten its votes and acknowledged entries, so it starts over with a new id.
func (p *Peer) loadIdentity(ctx context.Context) (clusterID string, err error) {
	dir := p.config.Dir
	clusterID, err = readClusterID(dir)
	if err != nil {
		return "", err
	}
	hasLog, err := raft.HasExistingState(p.disk, p.disk, p.disk.Snapshots())
	if err != nil {
		return "", fmt.Errorf("read raft log: %w", err)
	}
	stale := []string{leftFile}
	if clusterID != "" && !hasLog {
		p.log.WarnContext(ctx, "the Raft log is missing: this peer joins as an empty one", "dir", dir.Path("raft"),
			"next", "keep -data-dir on a disk that outlives a restart")
		if err := dir.RenewNodeID(); err != nil { // first, so that a crash repeats these steps
			return "", err
		}
		clusterID = ""
		stale = append(stale, foundingFile, clusterIDFile)
	}
	for _, name := range stale {
		if err := os.RemoveAll(dir.Path(name)); err != nil {
			return "", err
		}
	}
	p.id = dir.NodeID()
	return clusterID, nil
}

// IsMemberDir reports whether dir belongs to a member of a cluster that has not left it.
func IsMemberDir(dir *node.DataDir) bool {
	if _, err := os.Stat(dir.Path(leftFile)); err == nil {
		return false
	}
	id, err := readClusterID(dir)
	return id != "" || err != nil
}

// MarkLeft makes IsMemberDir false until the next Open. A failure only costs a warning at the next start.
func MarkLeft(dir *node.DataDir) { _ = durable.WriteFile(dir.Path(leftFile), nil) }

// followClusterID adopts the cluster UUID when it appears in the state. It never changes after that.
func (p *Peer) followClusterID(ctx context.Context) error {
	for p.clusterID() == "" {
		if !jobs.Sleep(ctx, gossipPause) {
			return nil
		}
	}

	id := p.clusterID()
	if err := p.setClusterID(id); err != nil {
		return fmt.Errorf("adopt cluster id %s: %w", id, err)
	}

	p.log.InfoContext(ctx, "belongs to cluster", "cluster", id)

	return nil
}

// setClusterID passes id to the port and gossip. It also saves it, so that after a restart this
// peer cannot join another cluster before it has read its state.
func (p *Peer) setClusterID(id string) error {
	saved, err := readClusterID(p.config.Dir)
	if err == nil && saved != id {
		err = durable.WriteFile(p.config.Dir.Path(clusterIDFile), []byte(id+"\n"))
	}
	if err != nil {
		return err
	}
	if err := p.port.SetClusterID(id); err != nil {
		return err
	}
	return p.gossip.UpdateMeta(func(m *gossip.Meta) { m.Cluster = id })
}
