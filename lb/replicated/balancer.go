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
	"hash/crc32"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/jobs"
	"srsx/lb/liveness"
	"srsx/lb/shared"
	"srsx/lb/suspect"
)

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
	// Group carries the calls between peers. Default: that of a single peer.
	Group *group.Group
	// ServeAlone reports whether this peer may work alone now, if it has lost the log. If it is set, the
	// leader expects the same of silent members. Default: never.
	ServeAlone func() bool
}

// core is what most parts of a [Balancer] use.
type core struct {
	self    fsm.Holder
	log     *sharedLog
	replica *replica

	// A reload can replace these.
	policy atomic.Pointer[fsm.Policy]
	limits atomic.Pointer[lb.Limits]
}

// Balancer implements lb.Balancer on a shared log. It places nothing before Run.
//
// It only builds its parts, runs them, and passes the log's entries on. Each embedded part implements
// some of lb.Balancer, and gets the parts that it uses from New.
type Balancer struct {
	*core
	*sharedLog   // writes the state
	*replica     // reads the state, and counts the local sessions
	*leadership  // has the [leader] while this peer leads
	*holderIndex // tells which peers have held a stream
	*archive     // keeps the settings of forgotten origins
	*meter       // tells the leader what the sessions use
	*seating     // keeps players within the origins' limits
	*reporter    // exchanges heartbeats with the leader
	*prober      // checks origins for the leader
	*mover       // gets publishers their copies and moves
	*broker      // gives sessions their origins
	*registry    // registers and lists origins
	*planner     // asks the leader what it would do
	*operator    // carries out commands

	config     Config
	reconciler *reconciler
	batcher    *batcher
	originLog  *originLog
	suspects   *suspect.Register
	rests      rests

	cancel     context.CancelFunc // ends sharedLog.lifetime
	background sync.WaitGroup     // the Run of a standalone peer
}

var _ lb.Balancer = (*Balancer)(nil)

// New returns a balancer with an empty state.
func New(config Config) *Balancer {
	config.setDefaults()
	lifetime, cancel := context.WithCancel(context.Background())
	c := &core{self: config.Holder, log: &sharedLog{group: config.Group, lifetime: lifetime}, replica: newReplica()}
	c.policy.Store(&config.Policy)
	c.limits.Store(&config.Limits)

	b := &Balancer{core: c, sharedLog: c.log, replica: c.replica, planner: &planner{c}, config: config, cancel: cancel}
	b.firstTurn = crc32.ChecksumIEEE([]byte(c.self.Peer))
	b.onlySelf = []lb.Holder{c.self}
	b.leadership = &leadership{core: c, elected: make(chan bool, 1)}
	b.holderIndex = &holderIndex{core: c}
	b.archive = &archive{core: c, store: config.Store}
	b.suspects = suspect.NewRegister(c.policy.Load)
	b.operator = &operator{core: c, suspects: b.suspects}
	b.originLog = newOriginLog(config.Log, b.replica)

	b.meter = newMeter(c, b.leadership)
	b.seating = newSeating(c)
	b.reporter = &reporter{core: c, meter: b.meter, heartbeats: newHeartbeats(), suspects: newWorkQueue[lb.OriginID, lb.Verdict]()}
	b.prober = &prober{core: c, dial: config.Probe, ttl: config.TTL, reporter: b.reporter, originLog: b.originLog}

	b.reconciler = newReconciler(c)
	b.batcher = newBatcher(c, b.leadership)
	b.mover = newMover(c)
	b.broker = &broker{core: c, reconciler: b.reconciler, batcher: b.batcher, mover: b.mover, meter: b.meter, seating: b.seating, servesAlone: config.ServeAlone != nil}
	b.registry = &registry{core: c, reconciler: b.reconciler, heartbeats: b.reporter.heartbeats, originLog: b.originLog, meter: b.meter}

	b.handleCalls()
	callProbe.Handle(config.Group, b.confirm)

	return b
}

func (c *Config) setDefaults() {
	if c.LeaseTTL <= 0 {
		c.LeaseTTL = defaultLeaseTTL
	}

	if c.TTL <= 0 {
		c.TTL = liveness.DefaultTTL
	}

	if c.Probe == nil {
		c.Probe = liveness.NoProbe
	}

	if c.Store == nil {
		c.Store = shared.New(shared.Config{Schema: Tables()})
	}

	if c.Group == nil {
		c.Group = group.New(c.Holder.Peer, c.Holder.Peer)
	}
}

// newLeader builds the parts for one term, which ends with ctx.
func (b *Balancer) newLeader(ctx context.Context, node Node) *leader {
	d := newDecider(b.policy.Load, b.limits.Load)
	d.kindOf = b.kindOf
	d.sources = b.meter
	d.suspects = b.suspects
	if !b.standalone {
		d.seats.completeAt = time.Now().Add(claimTime)
	}

	l := &leader{node: node, group: b.group, replica: b.replica, standalone: b.standalone, decider: d, archive: b.archive}
	l.leases = newLeases(b.config.LeaseTTL)
	l.audit = newPublisherAudit()
	l.pacer = newPacer(node, d)
	l.rebalancer = newRebalancer(node, b.snapshot.Load, d, &b.rests, b.config.Log)

	l.detector = newDetector(ctx, node, b.prober)
	l.janitor = &janitor{leader: l, ttl: b.config.TTL}
	if b.config.ServeAlone != nil {
		l.registry = b.registry
	}

	return l
}

// Run does the background work until ctx ends or Close is called. Call it once.
func (b *Balancer) Run(ctx context.Context, node Node) {
	ctx, stop := b.untilClosed(ctx)
	defer stop()

	b.Store().Attach(node)
	b.node.Store(&node)

	background := []jobs.Job{b.reconciler.job(node), b.reportJob(), b.seatJob(), b.moveJob(node), b.feedJob(node)}
	if b.config.Log != nil {
		background = append(background, b.originLog.job())
	}

	var running sync.WaitGroup
	defer running.Wait()

	if b.config.ServeAlone != nil {
		background = append(background, b.aloneJob(node, &running))
	}

	running.Go(func() { jobs.Run(ctx, background...) })
	running.Go(func() { b.batcher.run(ctx, node) })
	running.Go(func() { b.Store().Run(ctx, b.Leads) })

	jobs.Lead(ctx, b.elected, func(term context.Context) { b.lead(term, b.newLeader(term, node)) })
}

// StartStandalone replaces Run and SetLeader for a peer that has the log to itself, and returns once it
// leads. Call it before b is shared. The background work has the values of ctx, but only Close ends it.
func (b *Balancer) StartStandalone(ctx context.Context, node Node) {
	ctx = context.WithoutCancel(ctx)
	b.standalone = true

	node.View(b.publishRestored)
	node.View(b.Store().Restored)
	jobs.Signal(b.originLog.changed)

	b.SetLeader(true)
	b.background.Go(func() { b.Run(ctx, node) })
	b.awaitTerm(ctx)
}

// Close stops Run and fails the waiting calls.
func (b *Balancer) Close() error {
	b.cancel()
	b.closeEvents()
	b.background.Wait()

	return nil
}

// Store returns [Config.Store].
func (b *Balancer) Store() *shared.Store { return b.config.Store }

// SetPolicy replaces the policy that this peer uses while it leads, and for its publishers' copies.
func (b *Balancer) SetPolicy(p fsm.Policy) {
	b.policy.Store(&p)
	b.reviewMoves()
	b.wakeWaiters()
}

// SetLimits replaces the limits that this peer enforces while it leads. What exceeds them stays.
func (b *Balancer) SetLimits(l lb.Limits) { b.limits.Store(&l) }

// Applied must be called after each log entry, in order and with exclusive access to s.
func (b *Balancer) Applied(s *fsm.State, at time.Time, results []fsm.Result) {
	b.noteFormerHolders(s, results) // first, so that a reader finds a holder in one place or the other
	before := b.snapshot.Load()
	b.publish(s, results)

	crashes := b.suspects.Observe(before, s, results)
	b.announceSuspects(crashes.Suspects, s.Now())

	l := b.term.Load()
	if l != nil {
		l.detector.probeAtArrival(s, crashes.Arrivals)
	}

	b.Store().Applied(s, at, results)

	for i := range results {
		for _, change := range results[i].Changes {
			if l != nil {
				l.observe(s, change)
			}

			b.originLog.observe(change)
			b.reconciler.observe(s, &results[i], change)
			b.mover.observe(change)
			b.meter.observe(change)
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
	if l := b.term.Load(); l != nil {
		l.reset(s)
	}

	jobs.Signal(b.originLog.changed)
	b.reconciler.queue.markAll()
	b.reviewMoves()
}
