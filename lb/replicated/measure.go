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
	// usageKey in the reply to a [report] asks for a whole [load.Report] at once. No origin has this id.
	usageKey lb.OriginID = "\x00usage"
	// reportsTTL is how many reports may fail before the pools count as unknown, and the leader forgets a peer.
	reportsTTL = 5
)

// meter is this peer's side of the load: what it has measured, and what the leader has made of it.
type meter struct {
	self       fsm.Holder
	log        *sharedLog
	replica    *replica
	leadership *leadership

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

func newMeter(self fsm.Holder, log *sharedLog, replica *replica, leadership *leadership) *meter {
	return &meter{
		self: self, log: log, replica: replica, leadership: leadership,
		originCameUp: make(chan struct{}, 1), unknownToLeader: make(chan struct{}, 1), fixed: newWorkQueue[lb.Stream, struct{}](),
		drainStarted: make(chan struct{}, 1),
	}
}

// usageSender is the state of [Balancer.Measure].
type usageSender struct {
	*meter

	meters lb.Meters
	due    time.Time                     // of the next report
	told   map[lb.OriginID]time.Duration // the round trips that the leader has; nil: none

	idleInterval time.Duration
	quietUntil   time.Time // until then, a report without streams would repeat the last one
}

func (m *meter) observe(change fsm.Change) {
	if change.Kind == fsm.OriginCameUp {
		signal(m.originCameUp)
	}

	if change.Kind == fsm.OriginDrains {
		signal(m.drainStarted)
	}
}

// noteSession tells the leader at once of a session that a rebalance would cut.
func (m *meter) noteSession(l *lb.Lease) {
	if !l.Movable && !l.Created && m.meters.Load() != nil {
		m.fixed.mark(l.Placement.Stream)
	}
}

func (m *meter) kindOf(o lb.Origin) lb.Kind {
	if meters := m.meters.Load(); meters != nil && meters.Kind != nil {
		return meters.Kind(o)
	}

	return lb.Kind{}
}

// roundTrip returns the one from this peer to an origin, or 0.
func (m *meter) roundTrip(o *lb.Origin) time.Duration {
	distances := m.distances.Load()
	if distances == nil || len(o.Endpoints.RTMP) == 0 {
		return 0
	}

	return distances.To(o.Endpoints.RTMP[0])
}

// Pools implements lb.Balancer.
func (m *meter) Pools() []lb.Pool {
	if l := m.leadership.term.Load(); l != nil {
		return l.capacity().Pools
	}

	if told := m.pools.Load(); told != nil && time.Now().Before(told.until) {
		return told.pools
	}

	return nil
}

// Measure implements lb.Balancer. One goroutine sends all messages, so that they stay in order.
func (m *meter) Measure(ctx context.Context, meters lb.Meters) {
	var sampling sync.WaitGroup
	defer sampling.Wait()

	ctx, stop := m.log.untilClosed(ctx)
	defer stop()

	hasNewDistance := make(chan struct{}, 1)
	distances := lb.NewDistances(meters.RoundTrip, func() { signal(hasNewDistance) })
	m.distances.Store(distances)
	m.meters.Store(&meters)
	track := func() {
		if meters.RoundTrip != nil {
			distances.Track(ctx, &sampling, m.endpointsToMeasure())
		}
	}

	poller := &loadPoller{ask: meters.Load}
	r := &usageSender{meter: m, meters: meters}
	ticker := lb.NewAlignedTicker(reportInterval)
	defer ticker.Stop()

	for {
		if !time.Now().Before(r.due) {
			track()
			if l := m.leadership.term.Load(); l != nil && meters.Load != nil {
				poller.start(ctx, &sampling, l)
			}

			r.sendUsage(ctx)
		}

		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		case <-m.originCameUp:
			track()
			m.log.sleep(ctx, urgentPause)
		case <-hasNewDistance:
			m.log.sleep(ctx, urgentPause)
			r.due = time.Time{}
		case <-m.drainStarted: // the leader needs the newest players; see reportTime
			r.due = time.Time{}
		case <-m.unknownToLeader:
			r.told = nil
			r.due = time.Time{}
		case <-m.fixed.wake:
			r.sendFixed(ctx)
			m.log.sleep(ctx, urgentPause)
		}
	}
}

func (m *meter) endpointsToMeasure() (endpoints []string) {
	for _, o := range m.replica.snapshot.Load().Origins() {
		if o.State != lb.Down && len(o.Endpoints.RTMP) > 0 {
			endpoints = append(endpoints, o.Endpoints.RTMP[0])
		}
	}

	return endpoints
}

func (r *usageSender) sendUsage(ctx context.Context) {
	node, err := r.log.running()
	if err != nil {
		return
	}

	usage := load.Report{Peer: r.self.Peer, Streams: r.meters.Usage()}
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

	r.pools.Store(&toldPools{reply.Pools, time.Now().Add(usage.TTL)})
}

// roundTrips rounds up to whole milliseconds, so that they rarely change.
func (r *usageSender) roundTrips() map[lb.OriginID]time.Duration {
	roundTrips := make(map[lb.OriginID]time.Duration)
	for _, o := range r.replica.snapshot.Load().Origins() {
		if measured := r.roundTrip(&o); measured > 0 {
			roundTrips[o.ID] = measured.Truncate(time.Millisecond) + time.Millisecond
		}
	}

	return roundTrips
}

func (r *usageSender) sendFixed(ctx context.Context) {
	streams, _ := r.fixed.take()
	node, err := r.log.running()
	if err != nil || len(streams) == 0 {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	fixed := fixedReport{r.self.Peer, slices.SortedFunc(maps.Keys(streams), lb.Stream.Compare)}
	_ = call(ctx, node, requestFixed, fixed, &struct{}{}) // the next report has them too
}
