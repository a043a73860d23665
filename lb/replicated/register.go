package replicated

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/jobs"
)

// registry takes the heartbeats that origins send to this peer, and lists the origins.
type registry struct {
	*core

	reconciler *reconciler
	heartbeats *heartbeats
	originLog  *originLog
	meter      *meter
	counts     sync.Pool // of *streamCount
}

// Register implements lb.Balancer. SRS blocks on the reply, so a heartbeat that
// changes nothing returns immediately. The leader gets it with the next report.
func (g *registry) Register(ctx context.Context, r lb.Registration) error {
	node, err := g.log.running()
	if err != nil {
		return err
	}

	if r.Load != nil && math.IsInf(math.Abs(r.Load.CPUPercent)+math.Abs(r.Load.HostCPUPercent), 0) {
		r.Load = nil // JSON cannot encode it, so every report would fail
	}

	known, ok := g.replica.snapshot.Load().Origin(r.Origin.ID)
	if ok && sameRegistration(known, r.Origin) && known.State != lb.Down && !g.log.standalone {
		g.heartbeats.record(r)
		return nil
	}

	// An election must not lose it, because the origin retries only with its next heartbeat.
	start := time.Now()

	return jobs.Retry(ctx, jobs.Backoff{Min: maxBackoff}, func() (bool, error) {
		err := g.registerAtLeader(ctx, node, r)
		return errors.Is(err, lb.ErrUndecided) && time.Since(start) <= electionWait, err
	})
}

func (g *registry) registerAtLeader(ctx context.Context, node Node, r lb.Registration) error {
	packed := r
	packed.Origin = r.Origin.Packed() // the leader may not know all of its protocols

	reply, err := askLeader(ctx, g.log, callRegister, packed)
	if err != nil {
		return err
	}

	if reply.Err.Code != 0 {
		return &reply.Err
	}

	if err := node.Await(ctx, reply.Index); err != nil {
		return undecided(err)
	}

	g.heartbeats.record(r)
	g.reconciler.syncStandalone(ctx) // reclaims the streams of a restarted origin
	return nil
}

// sameRegistration compares the fields that a heartbeat can change.
func sameRegistration(known, sent lb.Origin) bool {
	sameWeight := known.WeightPinned || known.Weight == sent.Weight
	return known.Incarnation == sent.Incarnation && known.DeviceID == sent.DeviceID && known.IP == sent.IP &&
		known.MaxStreams == sent.MaxStreams && known.Static == sent.Static && slices.Equal(known.Labels, sent.Labels) &&
		sameWeight && slices.EqualFunc(known.Endpoints.Lists(), sent.Endpoints.Lists(), slices.Equal[[]string])
}

// Origin implements lb.Balancer.
func (g *registry) Origin(id lb.OriginID) (lb.OriginStatus, bool) {
	o, ok := g.replica.snapshot.Load().Origin(id)
	if !ok {
		return lb.OriginStatus{}, false
	}

	return g.originStatus(o), true
}

// Origins implements lb.Balancer.
func (g *registry) Origins() []lb.OriginStatus {
	known := g.replica.snapshot.Load().Origins()
	all := make([]lb.OriginStatus, len(known))
	for i, o := range known {
		all[i] = g.originStatus(o)
	}

	return all
}

func (g *registry) originStatus(o lb.Origin) lb.OriginStatus {
	last := g.heartbeats.of(o.ID)
	status := lb.OriginStatus{Origin: o, WhyDown: g.originLog.whyDown(o), LastSeen: last.at, Load: cmp.Or(last.load, last.polled), RoundTrip: g.meter.roundTrip(o)}
	if o.Static { // the leader has only asked it for its load
		status.LastSeen = time.Time{}
	}

	if node := g.log.node.Load(); node != nil {
		status.Streams = g.countStreams(*node, o.ID)

		if o.HasDeadline() { // by this peer's clock, as Drain takes it
			status.DrainUntil = o.DrainUntil.Add(-logAhead(*node))
		}
	}

	return status
}

// streamCount holds a callback and what that uses, which would otherwise go to the heap at each call. A new session
// looks at its origin about seven times, and HLS does so for each request.
type streamCount struct {
	origin  lb.OriginID
	streams int
	read    func(*fsm.State)
}

func (g *registry) countStreams(node Node, id lb.OriginID) int {
	c, isReused := g.counts.Get().(*streamCount)
	if !isReused {
		c = new(streamCount)
		c.read = func(s *fsm.State) { c.streams = s.StreamsOn(c.origin) }
	}
	defer g.counts.Put(c)

	c.origin = id
	node.View(c.read)

	return c.streams
}
