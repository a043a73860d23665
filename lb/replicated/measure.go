package replicated

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/load"
)

const (
	// usageInterval is the time between a peer's reports of its usage. A peer with many streams reports
	// less often, so that the leader reads at most one of its streams per timePerStream.
	usageInterval = 2 * time.Second
	timePerStream = time.Millisecond
	// timePerIdlePeer stretches the interval of peers that have nothing new to say, so that all of them together
	// send at most 20 reports a second. They still need the replies for their metrics.
	timePerIdlePeer = 50 * time.Millisecond
	// usageKey in the reply to a [report] asks for a whole [load.Report] at once. No origin has this id.
	usageKey lb.OriginID = "\x00usage"
	// urgentPause is the shortest time between two messages about new round trips or fixed sessions.
	urgentPause = 50 * time.Millisecond
	// reportsTTL is how many reports may fail before the pools count as unknown, and the leader forgets a peer.
	reportsTTL = 5
)

// measurements is this peer's side of the load: what it has measured, and what the leader has made of it.
type measurements struct {
	originCameUp    chan struct{}
	drainStarted    chan struct{}
	unknownToLeader chan struct{}
	meters          atomic.Pointer[lb.Meters]       // nil until Measure
	fixed           *workQueue[lb.Stream, struct{}] // streams that have got a session which cannot move
	distances       atomic.Pointer[lb.Distances]    // nil until Measure
	pools           atomic.Pointer[toldPools]
}

type toldPools struct {
	pools []lb.Pool
	until time.Time
}

// usageReply is the leader's reply to a [load.Report].
type usageReply struct {
	Pools        []lb.Pool
	IdleInterval time.Duration // see timePerIdlePeer
}

// fixedReport names the streams that have got a session which cannot move since the peer's last report.
type fixedReport struct {
	Peer    string
	Streams []lb.Stream
}

func newMeasurements() *measurements {
	return &measurements{
		originCameUp: make(chan struct{}, 1), unknownToLeader: make(chan struct{}, 1), fixed: newWorkQueue[lb.Stream, struct{}](),
		drainStarted: make(chan struct{}, 1),
	}
}

func (m *measurements) observe(change fsm.Change) {
	if change.Kind == fsm.OriginCameUp {
		signal(m.originCameUp)
	}
	if change.Kind == fsm.OriginDrains {
		signal(m.drainStarted)
	}
}

// noteSession tells the leader at once of a session that a rebalance would cut.
func (m *measurements) noteSession(l *lb.Lease) {
	if !l.Movable && !l.Created && m.meters.Load() != nil {
		m.fixed.mark(l.Placement.Stream)
	}
}

func (m *measurements) kindOf(o lb.Origin) lb.Kind {
	if meters := m.meters.Load(); meters != nil && meters.Kind != nil {
		return meters.Kind(o)
	}
	return lb.Kind{}
}

// roundTrip returns the one from this peer to an origin, or 0.
func (m *measurements) roundTrip(o *lb.Origin) time.Duration {
	distances := m.distances.Load()
	if distances == nil || len(o.Endpoints.RTMP) == 0 {
		return 0
	}
	return distances.To(o.Endpoints.RTMP[0])
}

// Pools implements lb.Balancer.
func (b *Balancer) Pools() []lb.Pool {
	if l := b.leader.Load(); l != nil {
		return l.capacity().Pools
	}
	if told := b.measured.pools.Load(); told != nil && time.Now().Before(told.until) {
		return told.pools
	}
	return nil
}

// reporter is the state of [Balancer.Measure].
type reporter struct {
	*Balancer

	meters lb.Meters
	due    time.Time                     // of the next report
	told   map[lb.OriginID]time.Duration // the round trips that the leader has; nil: none

	idleInterval time.Duration
	quietUntil   time.Time // until then, a report without streams would repeat the last one
}

// Measure implements lb.Balancer. One goroutine sends all messages, so that they stay in order.
func (b *Balancer) Measure(ctx context.Context, m lb.Meters) {
	var sampling sync.WaitGroup
	defer sampling.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	defer context.AfterFunc(b.ctx, stop)() //nolint:contextcheck // either context stops it
	hasNewDistance := make(chan struct{}, 1)
	distances := lb.NewDistances(m.RoundTrip, func() { signal(hasNewDistance) })
	b.measured.distances.Store(distances)
	b.measured.meters.Store(&m)
	track := func() {
		if m.RoundTrip != nil {
			distances.Track(ctx, &sampling, b.endpointsToMeasure())
		}
	}
	poller := &loadPoller{ask: m.Load}
	r := &reporter{Balancer: b, meters: m}
	ticker := lb.NewAlignedTicker(reportInterval)
	defer ticker.Stop()
	for {
		if !time.Now().Before(r.due) {
			track()
			if l := b.leader.Load(); l != nil && m.Load != nil {
				poller.start(ctx, &sampling, l)
			}
			r.sendUsage(ctx)
		}
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		case <-b.measured.originCameUp:
			track()
			wait(ctx, b, time.After(urgentPause))
		case <-hasNewDistance:
			wait(ctx, b, time.After(urgentPause))
			r.due = time.Time{}
		case <-b.measured.drainStarted: // the leader needs the newest players; see reportTime
			r.due = time.Time{}
		case <-b.measured.unknownToLeader:
			r.told = nil
			r.due = time.Time{}
		case <-b.measured.fixed.wake:
			r.sendFixed(ctx)
			wait(ctx, b, time.After(urgentPause))
		}
	}
}

func (b *Balancer) endpointsToMeasure() (endpoints []string) {
	for _, o := range b.snapshot.Load().Origins() {
		if o.State != lb.Down && len(o.Endpoints.RTMP) > 0 {
			endpoints = append(endpoints, o.Endpoints.RTMP[0])
		}
	}
	return endpoints
}

func (r *reporter) sendUsage(ctx context.Context) {
	node, err := r.runningNode()
	if err != nil {
		return
	}
	usage := load.Report{Peer: r.config.Holder.Peer, Streams: r.meters.Usage()}
	interval := max(usageInterval, time.Duration(len(usage.Streams))*timePerStream)
	usage.TTL = reportsTTL * max(interval, r.idleInterval)
	r.due = time.Now().Add(interval - reportInterval/2) // the next tick rounds it up
	if r.meters.Ejected != nil {
		usage.Ejected = r.meters.Ejected()
	}
	roundTrips := r.roundTrips()
	if r.told == nil || !maps.Equal(roundTrips, r.told) {
		usage.RoundTrips = roundTrips
	}
	isIdle := len(usage.Streams) == 0 && len(usage.Ejected) == 0
	if isIdle && usage.RoundTrips == nil && time.Now().Before(r.quietUntil) {
		return
	}
	r.quietUntil = time.Time{}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var reply usageReply
	err = call(ctx, node, requestUsage, usage, &reply)
	if err != nil { // the leader may have changed, or run an older release
		r.told = nil
		return
	}
	r.told = roundTrips
	r.idleInterval = reply.IdleInterval
	if isIdle { // within the TTL that the leader has got
		r.quietUntil = time.Now().Add(min(r.idleInterval, usage.TTL/2))
	}
	r.measured.pools.Store(&toldPools{reply.Pools, time.Now().Add(usage.TTL)})
}

// roundTrips rounds up to whole milliseconds, so that they rarely change.
func (r *reporter) roundTrips() map[lb.OriginID]time.Duration {
	roundTrips := make(map[lb.OriginID]time.Duration)
	for _, o := range r.snapshot.Load().Origins() {
		if measured := r.measured.roundTrip(&o); measured > 0 {
			roundTrips[o.ID] = measured.Truncate(time.Millisecond) + time.Millisecond
		}
	}
	return roundTrips
}

func (r *reporter) sendFixed(ctx context.Context) {
	streams, _ := r.measured.fixed.take()
	node, err := r.runningNode()
	if err != nil || len(streams) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	fixed := fixedReport{r.config.Holder.Peer, slices.SortedFunc(maps.Keys(streams), lb.Stream.Compare)}
	_ = call(ctx, node, requestFixed, fixed, &struct{}{}) // the next report has them too
}
