// Package replicated implements lb.Balancer on a log that peers share. The [Node]
// orders the log: by Raft in cluster/node, by Redis in cluster/redislog, and in
// memory in lb/local.
//
// Every peer serves placed streams from its own replica, even without a majority,
// and its reconciler records the holds in the log afterwards. New streams go in
// batches to the leader, whose decider chooses their origins. Each peer's mover asks
// the leader for the copies and moves that its publishers need.
package replicated

import (
	"context"
	"fmt"
	"hash/crc32"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/liveness"
	"srsx/lb/shared"
	"srsx/lb/suspect"
)

// Node is this peer's access to the shared log; see node.Node.
type Node interface {
	// Propose returns the results of commands once they are committed and
	// applied on this peer.
	Propose(ctx context.Context, commands ...fsm.Command) ([]fsm.Result, error)
	// Ask sends a request to the leader's [Balancer.HandleRequest].
	Ask(ctx context.Context, request []byte) (reply []byte, err error)
	// Majority returns nil once [Balancer.HandlePoll] has confirmed a request on a
	// majority of the voters.
	Majority(ctx context.Context, request []byte) error
	// Await returns when this peer has applied the entry at index.
	Await(ctx context.Context, index uint64) error
	// View calls read with this peer's state. No entry is applied during the call.
	View(read func(*fsm.State))
	// Now returns the timestamp that an entry would get now.
	Now() time.Time
	// Decisive returns nil if a leader is reachable, or the reason why not.
	Decisive() error
	// CommonVersion returns the newest batch version that every member reads.
	CommonVersion() uint8
}

// Config of a [Balancer]. Zero values mean the defaults.
type Config struct {
	Holder   fsm.Holder // this run of this peer
	Policy   fsm.Policy
	Limits   lb.Limits       // enforced while this peer leads
	TTL      time.Duration   // silence after which an origin is probed; default 30 s
	Probe    liveness.Prober // default: liveness.NoProbe
	LeaseTTL time.Duration   // silence after which a peer loses its holds; default 30 s
	Log      *slog.Logger    // for the state of origins; default: none
	// Store shares the log: the balancer passes on its entries, and runs it. Default: one without a disk.
	Store *shared.Store
}

// Balancer implements lb.Balancer on a shared log. It places nothing before Run.
type Balancer struct {
	*replica

	config     Config
	batcher    *batcher
	reconciler *reconciler
	mover      *workQueue[lb.Stream, struct{}]
	feeds      *workQueue[feed, fsm.Command] // the latest report of each feed, until it is in the log
	heartbeats *heartbeats
	measured   *measurements
	rests      rests
	suspects   *suspect.Register
	former     formerHolders
	originLog  originLog
	standalone *standalone // nil in a cluster

	policy     atomic.Pointer[fsm.Policy]
	limits     atomic.Pointer[lb.Limits]
	node       atomic.Pointer[Node]   // set by Run
	leader     atomic.Pointer[leader] // nil unless this peer leads
	leadership chan bool              // the latest argument of SetLeader

	ctx    context.Context //nolint:containedctx // the balancer's lifetime
	cancel context.CancelFunc
}

var _ lb.Balancer = (*Balancer)(nil)

// New returns a balancer with an empty state.
func New(config Config) *Balancer {
	if config.LeaseTTL <= 0 {
		config.LeaseTTL = 30 * time.Second
	}
	if config.TTL <= 0 {
		config.TTL = 30 * time.Second
	}
	if config.Probe == nil {
		config.Probe = liveness.NoProbe
	}
	if config.Store == nil {
		config.Store = shared.New(shared.Config{Schema: Tables()})
	}

	b := &Balancer{
		replica:    newReplica(),
		config:     config,
		batcher:    newBatcher(),
		reconciler: newReconciler(),
		mover:      newWorkQueue[lb.Stream, struct{}](),
		feeds:      newWorkQueue[feed, fsm.Command](),
		heartbeats: newHeartbeats(),
		measured:   newMeasurements(),
		originLog:  originLog{changed: make(chan struct{}, 1)},
		leadership: make(chan bool, 1),
	}
	b.suspects = suspect.NewRegister(b.policy.Load)
	b.firstTurn = crc32.ChecksumIEEE([]byte(config.Holder.Peer))
	b.policy.Store(&config.Policy)
	b.limits.Store(&config.Limits)
	b.ctx, b.cancel = context.WithCancel(context.Background())
	return b
}

// Run does the background work until ctx ends or Close is called. Call it once.
func (b *Balancer) Run(ctx context.Context, node Node) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	defer context.AfterFunc(b.ctx, stop)() //nolint:contextcheck // either context stops it
	b.Store().Attach(node)
	b.node.Store(&node)
	var loops sync.WaitGroup
	defer loops.Wait()
	loops.Go(func() { b.batchLoop(ctx, node) })
	loops.Go(func() { b.reconcileLoop(ctx, node) })
	loops.Go(func() { b.reportLoop(ctx, node) })
	loops.Go(func() { b.moveLoop(ctx, node) })
	loops.Go(func() { b.feedLoop(ctx, node) })
	loops.Go(func() { b.Store().Run(ctx, b.Leads) })
	if b.config.Log != nil {
		loops.Go(func() { b.originLogLoop(ctx) })
	}
	b.leadershipLoop(ctx, node)
}

// Close stops Run and fails the waiting calls.
func (b *Balancer) Close() error {
	b.cancel()
	b.closeEvents()
	if b.standalone != nil {
		b.standalone.running.Wait()
	}
	return nil
}

// Store returns [Config.Store].
func (b *Balancer) Store() *shared.Store { return b.config.Store }

// SetPolicy replaces the policy that this peer uses while it leads, and for its publishers' copies.
func (b *Balancer) SetPolicy(p fsm.Policy) {
	b.policy.Store(&p)
	b.mover.markAll()
	b.wakeWaiters()
}

// SetLimits replaces the limits that this peer enforces while it leads. What exceeds them stays.
func (b *Balancer) SetLimits(l lb.Limits) { b.limits.Store(&l) }

func (b *Balancer) runningNode() (Node, error) {
	if b.ctx.Err() != nil {
		return nil, lb.ErrClosed
	}
	if n := b.node.Load(); n != nil {
		return *n, nil
	}
	return nil, fmt.Errorf("%w: the peer is starting", lb.ErrUndecided)
}

// Decisive implements lb.Balancer.
func (b *Balancer) Decisive() error {
	node, err := b.runningNode()
	if err != nil {
		return err
	}
	if err := node.Decisive(); err != nil {
		return undecided(err)
	}
	return nil
}

// Leads implements lb.Balancer.
func (b *Balancer) Leads() bool { return b.leader.Load() != nil }

// Applied must be called after each log entry, in order and with exclusive access to s.
func (b *Balancer) Applied(s *fsm.State, at time.Time, results []fsm.Result) {
	b.noteFormerHolders(s, results) // first, so that a reader finds a holder in one place or the other
	before := b.snapshot.Load()
	b.publish(s, results)
	b.noteCrashes(before, s, results)
	b.Store().Applied(s, at, results)
	l := b.leader.Load()
	for i := range results {
		for _, change := range results[i].Changes {
			if l != nil {
				l.observe(s, change)
			}
			b.originLog.observe(change)
			b.checkChange(s, &results[i], change)
			b.checkMove(change)
			b.measured.observe(change)
			b.rests.observe(s, change)
		}
	}
}

// Restored is like Applied, for a snapshot that has replaced the state.
func (b *Balancer) Restored(s *fsm.State) {
	if s.Index() > 0 {
		b.former.skipped(time.Now())
	}
	b.publishRestored(s)
	b.Store().Restored(s)
	if l := b.leader.Load(); l != nil {
		l.reset(s)
	}
	signal(b.originLog.changed)
	b.reconciler.markAll()
	b.mover.markAll()
}

// signal wakes the receiver of a channel of capacity 1 without blocking.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// wait receives from c. It returns false if ctx ends or b is closed first.
func wait[T any](ctx context.Context, b *Balancer, c <-chan T) bool {
	select {
	case <-c:
		return true
	case <-ctx.Done():
	case <-b.ctx.Done():
	}
	return false
}
