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
	"srsx/lb/jobs"
	"srsx/lb/load"
)

// meter is this peer's side of the load: what it has measured, and what the leader has made of it.
type meter struct {
	*core

	leadership *leadership

	meters       atomic.Pointer[lb.Meters]    // nil until Measure
	distances    atomic.Pointer[lb.Distances] // nil until Measure
	originCameUp chan struct{}
	usage        *usageReporter
	// urgent has the streams that have got a session which cannot move. markAll makes the next report due.
	urgent *workQueue[lb.Stream, struct{}]
}

// fixedReport names the streams that have got a session which cannot move since the peer's last report.
type fixedReport struct {
	Peer    string
	Streams []lb.Stream
}

func newMeter(c *core, leadership *leadership) *meter {
	m := &meter{
		core: c, leadership: leadership,
		originCameUp: make(chan struct{}, 1), urgent: newWorkQueue[lb.Stream, struct{}](),
	}
	m.usage = newUsageReporter(c.log.group, m.read)

	return m
}

func (m *meter) isRunning() bool { return m.meters.Load() != nil }

// reportWhole tells everything at once to a leader that is new, or has forgotten this peer.
func (m *meter) reportWhole() {
	m.usage.Reset()
	m.urgent.markAll()
}

func (m *meter) observe(change fsm.Change) {
	if change.Kind == fsm.OriginCameUp {
		jobs.Signal(m.originCameUp)
	}

	if change.Kind == fsm.OriginDrains {
		m.urgent.markAll() // the leader needs the newest players; see reportTime
	}
}

// noteSession tells the leader at once of a session that a rebalance would cut.
func (m *meter) noteSession(l *lb.Lease) {
	if !l.Movable && !l.Created && m.isRunning() {
		m.urgent.mark(l.Placement.Stream)
	}
}

func (m *meter) kindOf(o lb.Origin) lb.Kind {
	if meters := m.meters.Load(); meters != nil && meters.Kind != nil {
		return meters.Kind(o)
	}

	return lb.Kind{}
}

// roundTrip returns the one from this peer to an origin, or 0.
func (m *meter) roundTrip(o lb.Origin) time.Duration {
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

	if told := m.usage.pools.Load(); told != nil && time.Now().Before(told.until) {
		return told.pools
	}

	return nil
}

// Measure implements lb.Balancer.
func (m *meter) Measure(ctx context.Context, meters lb.Meters) {
	var sampling sync.WaitGroup
	defer sampling.Wait()

	ctx, stop := m.log.untilClosed(ctx)
	defer stop()

	distances := lb.NewDistances(meters.RoundTrip, m.urgent.markAll)
	m.distances.Store(distances)
	m.meters.Store(&meters)

	track := func(ctx context.Context) {
		if meters.RoundTrip != nil {
			distances.Track(ctx, &sampling, m.endpointsToMeasure())
		}
	}

	// One job sends both kinds of message, so that they stay in order. Its pause lets a crowd of news share one.
	poller := &loadPoller{ask: meters.Load}
	send := func(ctx context.Context) error {
		fixed, isUrgent := m.urgent.take()
		m.sendFixed(ctx, fixed)
		if !isUrgent && time.Now().Before(m.usage.due) {
			return nil
		}

		track(ctx)
		if l := m.leadership.term.Load(); l != nil && meters.Load != nil {
			poller.start(ctx, &sampling, l)
		}

		if _, err := m.log.running(); err != nil {
			return err
		}

		return m.usage.Send(ctx)
	}

	jobs.Run(ctx,
		jobs.Job{Name: "balancer.report-load", AtStart: true, Every: reportInterval, Wake: m.urgent.wake, Pause: urgentPause, Do: send},
		jobs.Job{Name: "balancer.measure-distances", Wake: m.originCameUp, Pause: urgentPause, Do: jobs.Func(track)},
	)
}

func (m *meter) endpointsToMeasure() (endpoints []string) {
	for _, o := range m.replica.snapshot.Load().Origins() {
		if o.State != lb.Down && len(o.Endpoints.RTMP) > 0 {
			endpoints = append(endpoints, o.Endpoints.RTMP[0])
		}
	}

	return endpoints
}

// read returns the current usage. It rounds the round trips up to whole milliseconds, so that they rarely change.
func (m *meter) read() load.Report {
	meters := m.meters.Load()
	r := load.Report{Peer: m.self.Peer, Streams: meters.Usage(), RoundTrips: make(map[lb.OriginID]time.Duration)}
	if meters.Ejected != nil {
		r.Ejected = meters.Ejected()
	}

	for _, o := range m.replica.snapshot.Load().Origins() {
		if measured := m.roundTrip(o); measured > 0 {
			r.RoundTrips[o.ID] = measured.Truncate(time.Millisecond) + time.Millisecond
		}
	}

	return r
}

func (m *meter) sendFixed(ctx context.Context, streams map[lb.Stream]struct{}) {
	if len(streams) == 0 {
		return
	}

	asking, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	fixed := fixedReport{m.self.Peer, slices.SortedFunc(maps.Keys(streams), lb.Stream.Compare)}
	_, _ = askLeader(asking, m.log, callFixed, fixed) // the next report has them too
}
