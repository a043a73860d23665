package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
	"golang.org/x/sync/singleflight"

	"srsx/cluster/internal/async"
	"srsx/lb/jobs"
)

// Node is one peer's part in consensus. It proposes commands to the leader, applies committed
// entries and serves reads from its own copy of the state. Each kind of request has a part of its own,
// which the node starts and stops.
type Node struct {
	*core
	proposer
	reader
	asker
	poller
	leaderTransfer
	restorer

	failover failover
	tree     treeFollower
	stable   *retryingStableStore

	trialWrites singleflight.Group // trials at the same time share a write, so that none waits for another
	unanswered  sync.Map           // by voter ID, the time.Time of the first failed call since a trial reached it

	down     chan struct{} // closed after the call of raft.Shutdown
	stop     context.CancelFunc
	running  sync.WaitGroup // goroutines that end on stop
	watching sync.WaitGroup // goroutines that end on down
	once     sync.Once

	falseAlarms chan struct{} // capacity 1; see adaptTimeouts
}

// core is what all parts use. Each part keeps its own state, and none knows the node.
type core struct {
	self   string
	config Config
	log    *slog.Logger

	raft      Consensus
	rpc       RPC
	machine   *machine
	logs      *logStore
	transport *retryingTransport

	leaders    *leaderTracker
	futures    async.Calls // raft never answers what is still queued when it shuts down
	clock      entryClock
	succession succession
	closing    chan struct{} // closed when Close begins
	fenced     atomic.Bool   // see Node.watchDisk
}

// unavailable returns the reason why this peer accepts no requests, or nil.
func (c *core) unavailable() error {
	select {
	case <-c.closing:
		return ErrClosed
	default:
	}
	if c.fenced.Load() {
		return ErrFenced
	}
	_, halted := c.machine.position()
	return halted
}

// maintain does the periodic work.
func (n *Node) maintain(ctx context.Context) {
	var repeated uint64 // the last term in which this peer repeated the configuration
	for jobs.Sleep(ctx, snapshotInterval) {
		n.clock.now() // fsm.LogClock needs regular samples
		n.snapshotIfLarge(ctx)
		n.stepDownIfHalted(ctx)
		leadership, _ := n.leaders.get()
		if leadership.Established && leadership.Term != repeated && n.repeatConfiguration(ctx) == nil {
			repeated = leadership.Term
		}
	}
}

// stepDownIfHalted transfers leadership, because a halted peer can neither answer nor propose. If
// all peers are halted, it stays the leader.
func (n *Node) stepDownIfHalted(ctx context.Context) {
	if _, halted := n.machine.position(); halted == nil || n.raft.State() != raft.Leader {
		return
	}
	err := n.transferAsLeader(ctx, "", "it cannot read an entry of the log")
	if err != nil && ctx.Err() == nil {
		n.log.WarnContext(ctx, "halted leader cannot step down", "err", err)
	}
}

// reportLeadership calls Config.OnLeadership after each change.
func (n *Node) reportLeadership(ctx context.Context) {
	var last Leadership
	for {
		l, _, err := n.leaders.await(ctx, func(l Leadership) bool { return l != last })
		if err != nil {
			return
		}
		last = l
		if n.config.OnLeadership != nil {
			n.config.OnLeadership(l)
		}
	}
}

// Close stops the node without a leadership transfer; see [Node.Shutdown]. It does not wait for a
// stalled disk, so raft may still use the stores afterwards.
func (n *Node) Close() error {
	var err error
	n.once.Do(func() { err = n.close() })
	return err
}

func (n *Node) close() error {
	close(n.closing)
	n.stop()
	n.queue.refuse(ErrClosed)
	n.running.Wait()
	timeout := closeTimeout
	if n.fenced.Load() {
		timeout = 0 // raft does not answer
	}
	waitFor(timeout/10, n.futures.Drain)
	down := n.raft.Shutdown()
	close(n.down)
	n.watching.Wait()
	stopped := waitFor(timeout, func() { _ = down.Error() })
	switch {
	case stopped:
		return nil
	case n.fenced.Load():
		return fmt.Errorf("close: %w", ErrFenced)
	default:
		return errors.New("close: raft does not stop")
	}
}

// Shutdown transfers leadership if this peer leads, then closes the node. The peer stays a member.
func (n *Node) Shutdown(ctx context.Context) error {
	err := n.transferAsLeader(ctx, "", onRequest)
	if err != nil && !errors.Is(err, ErrNotLeader) && len(votersOf(n.raft)) > 1 {
		n.log.InfoContext(ctx, "leadership not handed over", "err", err)
	}
	return n.Close()
}
