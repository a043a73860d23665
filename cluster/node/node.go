package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"

	"github.com/hashicorp/raft"

	"srsx/cluster/internal/async"
)

// Node is one peer's part in consensus. It proposes commands to the leader, applies committed
// entries and serves reads from its own copy of the state. Each kind of request has a part of its own.
// The node starts and stops them, and api.go passes the calls on.
type Node struct {
	config Config
	log    *slog.Logger

	raft      Consensus
	machine   *machine
	logs      *logStore
	stable    *retryingStableStore
	transport *retryingTransport

	// All parts may use these.
	available  *availability
	leaders    *leaderTracker
	futures    *pendingFutures
	clock      *entryClock
	succession succession

	proposer       *proposer
	reader         *reader
	asker          *asker
	poller         *poller
	positions      *positions
	leaderTransfer *leaderTransfer
	restorer       *restorer
	failover       *failover
	tree           *treeFollower

	closing  chan struct{} // closed when Close begins
	down     chan struct{} // closed after the call of raft.Shutdown
	stop     context.CancelFunc
	running  sync.WaitGroup // goroutines that end on stop
	watching sync.WaitGroup // goroutines that end on down
	once     sync.Once
}

// maintain does the periodic work.
func (n *Node) maintain(ctx context.Context) {
	var repeated uint64 // the last term in which this peer repeated the configuration
	for async.Sleep(ctx, snapshotInterval) {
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
	err := n.leaderTransfer.transferAsLeader(ctx, "", "it cannot read an entry of the log")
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
	n.proposer.queue.refuse(ErrClosed)
	n.running.Wait()
	timeout := closeTimeout
	if n.available.fenced.Load() {
		timeout = 0 // raft does not answer
	}
	waitFor(timeout/10, n.futures.drain)
	down := n.raft.Shutdown()
	close(n.down)
	n.watching.Wait()
	stopped := waitFor(timeout, func() { _ = down.Error() })
	switch {
	case stopped:
		return nil
	case n.available.fenced.Load():
		return fmt.Errorf("close: %w", ErrFenced)
	default:
		return errors.New("close: raft does not stop")
	}
}

// Shutdown transfers leadership if this peer leads, then closes the node. The peer stays a member.
func (n *Node) Shutdown(ctx context.Context) error {
	err := n.leaderTransfer.transferAsLeader(ctx, "", onRequest)
	if err != nil && !errors.Is(err, ErrNotLeader) && len(votersOf(n.raft)) > 1 {
		n.log.InfoContext(ctx, "leadership not handed over", "err", err)
	}
	return n.Close()
}
