package replicated

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/liveness"
	"srsx/lb/load"
	"srsx/lb/suspect"
)

const (
	requestTimeout     = 2 * time.Second
	leaderStartTimeout = time.Second
	expiryInterval     = 500 * time.Millisecond
	expiryBatch        = 1000 // commands per interval
	placeAttempts      = 3
)

var errNotLeader = errors.New("this peer does not lead")

// leader is the state of one term of leadership. None of it is replicated.
type leader struct {
	node        Node
	decider     *decider
	tracker     *liveness.Tracker
	leases      *leases
	audit       *publisherAudit
	pacer       *pacer
	silentPorts *workQueue[lb.OriginID, lb.Protocol] // as peers have reported them
	janitor     *janitor
	arrivals    arrivalProbes
	polls       singleflight.Group
	ctx         context.Context //nolint:containedctx // ends with the term
	cancel      context.CancelFunc
	running     sync.WaitGroup

	snapshot   func() *fsm.Snapshot // the latest
	pools      atomic.Pointer[[]lb.Pool]
	rebalancer *rebalancer
}

// SetLeader reports a change of leadership. A new leader must have applied all earlier
// entries. Calls must not be concurrent.
func (b *Balancer) SetLeader(leads bool) {
	select {
	case <-b.leadership: // drop an outdated value
	default:
	}
	b.leadership <- leads
}

func (b *Balancer) leadershipLoop(ctx context.Context, node Node) {
	defer b.stopLeading()
	for {
		select {
		case <-ctx.Done():
			return
		case leads := <-b.leadership:
			b.stopLeading()
			if leads {
				b.startLeading(ctx, node)
			}
		}
	}
}

func (b *Balancer) startLeading(ctx context.Context, node Node) {
	ctx, cancel := context.WithCancel(ctx)
	l := &leader{
		node: node, decider: newDecider(b.policy.Load, b.limits.Load), leases: newLeases(b.config.LeaseTTL),
		audit: newPublisherAudit(), pacer: newPacer(), ctx: ctx, cancel: cancel, snapshot: b.snapshot.Load,
	}
	l.decider.kindOf = b.measured.kindOf
	l.decider.suspects = b.suspects
	l.rebalancer = newRebalancer(l, &b.rests, b.config.Log)
	l.silentPorts = newWorkQueue[lb.OriginID, lb.Protocol]()
	l.janitor = &janitor{balancer: b, leader: l}
	config := liveness.Config{TTL: b.config.TTL, Probe: b.probe, Poll: l.poll}
	interval := expiryInterval
	if b.standalone != nil { // no voters to poll, and entries are cheap
		config.Poll = nil
		interval = expiryInterval / 2
	}
	l.tracker = liveness.New(func(c fsm.SetUp) { b.proposeTransition(l, c) }, config) //nolint:contextcheck // it has its own timeout
	node.View(func(s *fsm.State) {                                                    // inside View, so that l misses no entry
		l.reset(s)
		l.leases.reset(s, time.Now())
		b.leader.Store(l)
	})
	l.running.Go(func() { l.tracker.Run(ctx) })
	l.running.Go(func() { b.silentPortLoop(ctx, l) })
	l.running.Go(func() { l.expiryLoop(ctx, interval) })
	l.running.Go(func() { l.loadLoop(ctx) })
	b.wakeWaiters()
}

func (b *Balancer) stopLeading() {
	if l := b.leader.Swap(nil); l != nil {
		l.cancel()
		l.running.Wait()
	}
}

// awaitLeader returns nil unless this peer leads. It waits briefly, because requests
// can arrive between the election and startLeading.
func (b *Balancer) awaitLeader(ctx context.Context) *leader {
	ctx, cancel := context.WithTimeout(ctx, leaderStartTimeout)
	defer cancel()
	for {
		changed := b.changed()
		if l := b.leader.Load(); l != nil || !wait(ctx, b, changed) {
			return l
		}
	}
}

func (l *leader) reset(s *fsm.State) {
	l.decider.resetPending()
	l.decider.restore(s)
	for _, o := range s.Origins() {
		l.tracker.Watch(o)
	}
}

func (l *leader) observe(s *fsm.State, change fsm.Change) {
	l.decider.observe(s, change)
	l.audit.observe(change)
	if change.Origin == "" || !change.Stream.IsZero() {
		return
	}
	l.decider.outdatePlans()
	if change.Kind == fsm.OriginDrains {
		l.pacer.restart()
	}
	if o, known := s.Origin(change.Origin); known {
		l.tracker.Watch(o)
	} else {
		l.tracker.Forget(change.Origin)
	}
}

func (l *leader) index() (index uint64) {
	l.node.View(func(s *fsm.State) { index = s.Index() })
	return index
}

// expiryLoop ends overdue drains and copies, idle placements, lost publications and leases. It also
// moves the streams without a publisher off evacuating origins.
func (l *leader) expiryLoop(ctx context.Context, interval time.Duration) {
	ticker := lb.NewAlignedTicker(interval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-ticker.C:
			var commands []fsm.Command
			logTime := l.node.Now()
			l.node.View(func(s *fsm.State) {
				expired := l.leases.due(s, now)
				commands = slices.Concat(s.Due(now, logTime, expiryBatch), l.audit.due(s, now, expired), expired, l.moveUnpublished(s, now))
			})
			if len(commands) > 0 {
				_, _ = l.node.Propose(ctx, commands...) // retried at the next tick
				l.decider.finish(commands...)
			}
			l.janitor.run(ctx, now)
		}
	}
}

func (l *leader) proposeTransition(c fsm.SetUp) {
	if !c.Up && l.arrivals.wasGone(c.ID) {
		c.Reason = suspect.AlreadyGone + c.Reason
	}

	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	_, _ = l.node.Propose(ctx, c) // retried after the next probe
}

// HandleRequest handles a peer's request to the leader.
func (b *Balancer) HandleRequest(ctx context.Context, _ string, request []byte) ([]byte, error) {
	l := b.awaitLeader(ctx)
	if l == nil {
		return nil, errNotLeader
	}
	if len(request) == 0 {
		return nil, errMalformed
	}
	kind := request[0]
	body := request[1:]
	switch kind {
	case requestPlace:
		return l.handlePlace(ctx, body)
	case requestExplain:
		return serveJSON(body, l.explain)
	case requestPlan:
		return serveJSON(body, func(r planRequest) []lb.Shift { return l.decider.planDrain(l.node, r) })
	case requestRegister:
		return serveJSON(body, func(r lb.Registration) registerReply { return b.handleRegister(ctx, l, r) })
	case requestReport:
		return serveJSON(body, l.handleReport)
	case requestMoves:
		return serveJSON(body, func(r moveRequest) uint64 { return l.handleMoves(ctx, r) })
	case requestEndings:
		return json.Marshal(b.Endings())
	case requestUsage:
		return serveJSON(body, func(r load.Report) usageReply { return l.handleUsage(ctx, r) })
	case requestFixed:
		return serveJSON(body, func(r fixedReport) struct{} { return l.handleFixed(ctx, r) })
	case requestCapacity:
		return json.Marshal(l.capacity())
	case requestRebalance:
		return serveJSON(body, func(r rebalanceRequest) lb.RebalancePlan { return l.handleRebalance(ctx, r) })
	case requestProgress:
		return serveJSON(body, l.rebalancer.handleProgress)
	default:
		return nil, fmt.Errorf("%w: kind %d", errMalformed, kind)
	}
}

func (l *leader) explain(r explainRequest) lb.Explanation {
	e := l.decider.explain(l.node, r)
	last := l.rebalancer.rests.of(r.Stream)
	e.Rebalanced = e.Placed != nil && last.rebalanced && last.origin == e.Placed.Origin
	return e
}

func (l *leader) handlePlace(ctx context.Context, body []byte) ([]byte, error) {
	holder, wants, err := readWants(body)
	if err != nil {
		return nil, err
	}
	results, err := l.place(ctx, holder, wants)
	if err != nil {
		return nil, err
	}
	return appendPlaceResults(nil, l.index(), results), nil
}

// place chooses origins for a peer's wants and proposes them together.
func (l *leader) place(ctx context.Context, holder fsm.Holder, wants []lb.Want) (results []placeResult, err error) {
	results = make([]placeResult, len(wants))
	todo := make([]int, len(wants))
	for i := range todo {
		todo[i] = i
	}
	for attempt := 0; attempt < placeAttempts && len(todo) > 0 && err == nil; attempt++ {
		todo, err = l.tryPlace(ctx, holder, wants, results, todo)
	}
	return results, err
}

// tryPlace fills in the results at the positions in todo and returns those to retry.
func (l *leader) tryPlace(ctx context.Context, holder fsm.Holder, wants []lb.Want, results []placeResult, todo []int) (retry []int, err error) {
	commands := make([]fsm.Command, 0, len(todo))
	positions := make([]int, 0, len(todo))
	l.node.View(func(s *fsm.State) {
		for _, i := range todo {
			place, refused := l.decider.choose(s, wants[i], holder)
			results[i].err = translate(refused)
			if refused == nil {
				commands = append(commands, place)
				positions = append(positions, i)
			}
		}
	})
	if len(commands) == 0 {
		return nil, nil
	}
	applied, err := l.node.Propose(ctx, commands...)
	l.decider.finish(commands...)
	if err != nil {
		return nil, err
	}
	for n, i := range positions {
		r := &applied[n]
		results[i] = placeResult{generation: r.Placement.Generation, created: r.Created, err: translate(r.Err)}
		if isStaleChoice(results[i].err) {
			retry = append(retry, i)
		}
	}
	return retry, nil
}

// isStaleChoice reports whether the state changed between choosing and applying: the
// origin went down, filled up or was removed, or the placement to hold has ended.
func isStaleChoice(err error) bool {
	return errors.Is(err, lb.ErrConflict) || errors.Is(err, lb.ErrLimit) || errors.Is(err, lb.ErrNotFound)
}
