package peer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"srsx/cluster/internal/durable"
	"srsx/cluster/membership/gossip"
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

// saveAddress prepares checkNotClone. If the disk refuses it, a [cloneWatch] still finds the original.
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

// cloneWatch finds the original through gossip. That covers an original that has moved since the
// copy was made, and directories of releases without addressFile.
type cloneWatch struct {
	self      string
	dir       *node.DataDir
	node      *node.Node
	gossip    *gossip.Gossip
	port      *port.Port
	condition *condition
}

// run returns [ErrCloned], or nil when ctx ends.
func (w *cloneWatch) run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case twin := <-w.gossip.Twins():
			if !w.isOriginal() && w.port.HasTwinAt(ctx, twin.ClusterAddr) {
				return markClone(w.dir, twin.ClusterAddr)
			}
		}
	}
}

// isOriginal reports whether the cluster knows this process as the holder of the id. Start times
// cannot decide that, because the clocks of two hosts differ.
func (w *cloneWatch) isOriginal() bool {
	self, _ := w.gossip.Member(w.self)
	isListedHere := func(s node.Server) bool { return s.ID == w.self && s.Addr == self.ClusterAddr }
	return w.condition.joined.Load() || slices.ContainsFunc(w.node.Servers(), isListedHere)
}
