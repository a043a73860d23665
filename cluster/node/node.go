package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"srsx/fsm"
)

// Node is one peer's part in consensus. It proposes commands to the leader, applies committed
// entries and serves reads from its own copy of the state.
type Node struct {
	config    Config
	log       *slog.Logger
	machine   *machine
	logs      *logStore
	stable    *retryingStableStore
	raft      Consensus
	queue     *queue
	reads     chan chan readResult // readers that wait for the next round
	leaders   *leaderTracker
	transfers transfers
	failover  failover

	transport   *retryingTransport
	suspensions *suspensions              // while this peer leads
	renewed     atomic.Pointer[time.Time] // when the leader last renewed this peer's suspension; nil: none

	backups    sync.Map // []byte by number, for the leader to fetch
	lastBackup atomic.Uint64
	restoring  chan struct{} // semaphore for one restore at a time

	started time.Time
	paceMu  sync.Mutex
	pace    fsm.LogClock // guarded by paceMu

	fenced   atomic.Bool
	closing  chan struct{} // closed when Close begins
	down     chan struct{} // closed after the call of raft.Shutdown
	stop     context.CancelFunc
	running  sync.WaitGroup // goroutines that end on stop
	watching sync.WaitGroup // goroutines that end on down
	futures  pendingFutures
	once     sync.Once
}

// Open recovers the state from disk and starts raft. A peers.json in the recovery directory
// replaces the membership first. [Node.View] works at once, without other peers.
func Open(ctx context.Context, config Config) (*Node, error) {
	config = config.withDefaults()
	settings := config.raftConfig()
	m := newMachine(config.Observer, config.Log)
	suspended := &suspensions{ttl: config.scale(suspensionTTL), byID: make(map[string]*suspension)}
	closing := make(chan struct{})
	transport := &retryingTransport{
		Transport: config.Transport, electionTimeout: settings.ElectionTimeout, machine: m, suspensions: suspended, closing: closing,
	}
	config.Transport = transport
	n := &Node{
		config:   config,
		log:      config.Log,
		machine:  m,
		logs:     newLogStore(config.Logs, config.Stable),
		queue:    &queue{ready: make(chan struct{}, 1)},
		reads:    make(chan chan readResult, maxReadRound),
		started:  time.Now(),
		failover: failover{ttl: config.scale(endorsementTTL)},

		transport: transport, suspensions: suspended,

		restoring: make(chan struct{}, 1),
		closing:   closing,
		down:      make(chan struct{}),
	}
	n.stable = &retryingStableStore{
		StableStore: config.Stable, down: n.down,
		failing: make(chan bool, 1), writing: make(chan struct{}, 1),
	}
	snapshots := &readableSnapshots{SnapshotStore: config.Snapshots}
	err := n.recover(snapshots)
	if err != nil {
		return nil, err
	}
	leaderCh := make(chan bool, 1)
	logs := &leaderLog{logStore: n.logs, leads: transport.leads, snapshots: snapshots}
	settings.NotifyCh = leaderCh
	n.raft, err = config.Start(settings, n.machine, logs, n.stable, snapshots, config.Transport)
	if err != nil {
		return nil, fmt.Errorf("start raft: %w", err)
	}
	transport.raft.Store(&n.raft)
	n.leaders = &leaderTracker{raft: n.raft, fenced: &n.fenced, changed: make(chan struct{}), since: time.Now()}
	n.registerHandlers()

	ctx, n.stop = context.WithCancel(context.WithoutCancel(ctx))
	n.running.Go(func() { n.reportLeadership(ctx) })
	n.watching.Go(func() { n.watchLeadership(ctx, leaderCh) })
	n.running.Go(func() { n.dispatch(ctx) })
	n.running.Go(func() { n.runReadRounds(ctx) })
	n.running.Go(func() { n.maintain(ctx) })
	n.running.Go(func() { n.saveCommitIndex(ctx) })
	n.running.Go(func() { n.watchDisk(ctx) })
	n.running.Go(func() { n.followTree(ctx) })
	if config.Processes != nil {
		n.running.Go(func() { n.watchLeader(ctx) })
	}
	return n, nil
}

func (n *Node) maintain(ctx context.Context) {
	var repeated uint64 // the last term in which this peer repeated the configuration
	for sleep(ctx, snapshotInterval) {
		n.Now() // fsm.LogClock needs regular samples
		n.snapshotIfLarge(ctx)
		n.stepDownIfHalted(ctx)
		leadership, _ := n.leaders.get()
		if leadership.Established && leadership.Term != repeated && n.repeatConfiguration(ctx) == nil {
			repeated = leadership.Term
		}
	}
}

// ID returns the id of this peer.
func (n *Node) ID() string { return n.config.ID }

// View calls f with the local state under a read lock. f should be short and must not call the
// node.
func (n *Node) View(f func(*fsm.State)) { n.machine.view(f) }

// closeTimeout bounds the wait for raft, which cannot stop while its disk hangs. Pending futures
// get a tenth of it before the shutdown.
const closeTimeout = 5 * time.Second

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
	waitFor(timeout/10, n.futures.drain)
	down := n.raft.Shutdown()
	close(n.down)
	n.watching.Wait()
	switch stopped := waitFor(timeout, func() { _ = down.Error() }); {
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
	if err := n.transferAsLeader(ctx, ""); err != nil && !errors.Is(err, ErrNotLeader) && len(n.voters()) > 1 {
		n.log.InfoContext(ctx, "leadership not handed over", "err", err)
	}
	return n.Close()
}

// unavailable returns the reason why this peer accepts no requests, or nil.
func (n *Node) unavailable() error {
	select {
	case <-n.closing:
		return ErrClosed
	default:
	}
	if n.fenced.Load() {
		return ErrFenced
	}
	_, halted := n.machine.position()
	return halted
}
