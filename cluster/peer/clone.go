package peer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"srsx/cluster/internal/durable"
	"srsx/cluster/node"
	"srsx/cluster/textfile"
	"srsx/cluster/transport/port"
)

// A copy of a data directory has the id of its original. Two processes with one id could vote twice
// in an election. And as soon as the original restarts, the copy looks like a peer that has moved,
// and takes over its vote with an outdated log. So a peer that finds its id running elsewhere stops,
// and marks its directory for all later starts.

const (
	addressFile = "cluster-address" // of the latest run
	cloneFile   = "cloned-from"     // the address of the original
)

// ErrCloned means that the data directory is a copy of another peer's.
var ErrCloned = errors.New("the data directory is a copy of another peer's")

// checkNotClone runs before the peer opens a port. It looks for the original at the address of the
// directory's latest run.
func checkNotClone(ctx context.Context, dir *node.DataDir, config port.Config) error {
	err := checkCloneMark(dir)
	if err != nil {
		return err
	}
	addr := readLine(dir, addressFile)
	if addr != "" && port.RunsAt(ctx, config, addr) {
		return markClone(dir, addr)
	}
	return nil
}

// saveAddress prepares checkNotClone. If the disk refuses it, watchClones still finds the original.
func saveAddress(dir *node.DataDir, addr string) {
	if readLine(dir, addressFile) != addr {
		_ = durable.WriteFile(dir.Path(addressFile), []byte(addr+"\n"))
	}
}

func checkCloneMark(dir *node.DataDir) error {
	original := readLine(dir, cloneFile)
	if original == "" {
		return nil
	}
	return cloneError(dir, original)
}

func markClone(dir *node.DataDir, original string) error {
	return errors.Join(cloneError(dir, original), durable.WriteFile(dir.Path(cloneFile), []byte(original+"\n")))
}

func cloneError(dir *node.DataDir, original string) error {
	return fmt.Errorf("%w: it was copied from the peer at %s, which ran at the same time; empty %s, and start this peer with a -node of its own",
		ErrCloned, original, dir.Path("."))
}

// readLine returns the text of a file, or "" if it cannot be read.
func readLine(dir *node.DataDir, name string) string {
	text, _ := textfile.Read(dir.Path(name))
	return strings.TrimSpace(string(text))
}

// watchClones finds the original through gossip. That covers an original that has moved since the copy was made,
// and directories of releases without addressFile. It returns [ErrCloned], or nil when ctx ends.
func (p *Peer) watchClones(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case twin := <-p.gossip.Twins():
			if !p.isOriginal() && p.port.HasTwinAt(ctx, twin.ClusterAddr) {
				return markClone(p.config.Dir, twin.ClusterAddr)
			}
		}
	}
}

// isOriginal reports whether the cluster knows this process as the holder of the id. Start times
// cannot decide that, because the clocks of two hosts differ.
func (p *Peer) isOriginal() bool {
	self, _ := p.gossip.Member(p.id)
	isListedHere := func(s node.Server) bool { return s.ID == p.id && s.Addr == self.ClusterAddr }
	return p.joined.Load() || slices.ContainsFunc(p.node.Servers(), isListedHere)
}
