package node

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"srsx/fsm"
)

// ID returns the id of this peer.
func (n *Node) ID() string { return n.self }

// View calls f with the local state under a read lock. f should be short and must not call the
// node.
func (n *Node) View(f func(*fsm.State)) { n.machine.view(f) }

// Await waits until this peer has applied the log up to index.
func (n *Node) Await(ctx context.Context, index uint64) error { return n.machine.await(ctx, index) }

// AwaitFuture sends a request to raft and waits for its future or for the end of ctx. Use it for
// every future, because raft does not answer while its disk hangs or after Close.
func (c *core) AwaitFuture(ctx context.Context, request func() raft.Future) error {
	return c.futures.Do(ctx, func() error { return request().Error() })
}

// Now returns the timestamp that this peer would give to a new entry.
func (n *Node) Now() time.Time { return n.clock.now() }

// KeepDirect makes the leader replicate to these members itself, until the next call. A replica must
// be among them for a heartbeat interval before it is promoted: raft counts a silent voter against
// the leader's majority.
func (n *Node) KeepDirect(ids []string) { n.transport.suspensions.keepDirect(ids) }
