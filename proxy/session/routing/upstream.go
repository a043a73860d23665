package routing

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/origin/health"
	"srsx/proxy/session/sessions"
)

const (
	dialTimeout  = 3 * time.Second       // leaves time for another origin within the default place timeout
	failoverPoll = 25 * time.Millisecond // reads only local state
)

// upstream is the router's side towards the origins: it acquires placements, dials and probes.
type upstream struct {
	config   Config
	metrics  *metrics
	balancer atomic.Pointer[lb.Balancer]
	ejected  ejections
	checker  health.Checker
	health   *health.Monitor
	moves    moveLog
	graces   graces
}

// Balancer returns the current balancer.
func (u *upstream) Balancer() lb.Balancer { return *u.balancer.Load() }

// SetBalancer switches to a balancer with the same state. Close the old one afterwards, so that
// calls that wait in it retry with the new one.
func (u *upstream) SetBalancer(next lb.Balancer) { u.balancer.Store(&next) }

// Decisive returns nil if the current balancer can place new streams.
func (u *upstream) Decisive() error {
	for {
		balancer := u.Balancer()
		if err := balancer.Decisive(); !errors.Is(err, lb.ErrClosed) || balancer == u.Balancer() {
			return err
		}
	}
}

// Ejected lists the origins that this peer avoids for at least one protocol.
func (u *upstream) Ejected() []lb.OriginID { return u.ejected.avoid(lb.SRT, lb.RTC) }

// acquire gets a lease and avoids ejected origins. It retries each second, in case one is back.
func (u *upstream) acquire(ctx context.Context, req proxy.Request) (lb.Lease, error) {
	started := time.Now()
	for {
		avoid := u.ejected.avoid(req.Protocol)
		try := ctx
		cancel := context.CancelFunc(func() {})
		if len(avoid) > 0 {
			try, cancel = context.WithTimeout(ctx, time.Second)
		}
		balancer := u.Balancer()
		lease, err := balancer.Acquire(try, lb.Want{
			Stream: req.Stream, Protocol: req.Protocol, Publish: req.Publish, Avoid: avoid,
			Movable: req.Movable, Spread: spreads(&req), Indirect: req.Indirect,
		})
		// By the clock, because the successor of a hot restart may report the timeout first.
		deadline, _ := try.Deadline()
		timedOut := len(avoid) > 0 && !time.Now().Before(deadline) && ctx.Err() == nil
		cancel()
		again := timedOut && (errors.Is(err, lb.ErrNoOrigin) || errors.Is(err, lb.ErrUndecided) ||
			errors.Is(err, context.DeadlineExceeded))
		if again || (errors.Is(err, lb.ErrClosed) && balancer != u.Balancer()) {
			continue
		}
		if err == nil && req.Origin != "" && lease.Placement.StateOn(req.Origin) != lb.Absent {
			if o, known := balancer.Origin(req.Origin); known {
				lease.Origin = o.Origin
			}
		}
		u.metrics.placed(req.Protocol, time.Since(started), err)
		return lease, err
	}
}

// release releases a session's lease if the session holds it. Calls for one session must not overlap.
func (u *upstream) release(e *sessions.Entry) {
	if lease, held := e.Lease(); held {
		e.SetLease(lease, false)
		u.Balancer().Release(lease)
	}
}

func (u *upstream) dialOrigin(ctx context.Context, origin lb.Origin, protocol lb.Protocol) (net.Conn, error) {
	endpoints := origin.Endpoints.Of(protocol)
	if len(endpoints) == 0 {
		return nil, fmt.Errorf("dial origin %s: %w: %s", origin.Name(), proxy.ErrNotServed, protocol)
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	started := time.Now()
	conn, err := u.config.Dial(ctx, "tcp", endpoints[0])
	u.metrics.dialled(protocol, time.Since(started), err)
	if err != nil {
		return nil, fmt.Errorf("dial origin %s: %w: %w", origin.Name(), proxy.ErrUnreachable, err)
	}
	u.ejected.readmit(keyOf(origin.ID, protocol))
	return conn, nil
}

// suspect ejects an origin and reports it to the balancer.
func (u *upstream) suspect(origin lb.Origin, protocol lb.Protocol, cause error) {
	endpoint := ""
	if protocol == lb.RTC {
		protocol = lb.API // signalling uses this port, and a probe can connect to it
	}
	if endpoints := origin.Endpoints.Of(protocol); len(endpoints) > 0 {
		endpoint = endpoints[0]
	}
	if u.ejected.eject(keyOf(origin.ID, protocol), endpoint) {
		u.config.Log.Warn("origin ejected", "origin_name", origin.Name(), "origin", origin.ID, "protocol", protocol, "reason", proxy.ReasonText(cause))
	}
	u.Balancer().Suspect(origin.ID, cause)
}

// awaitFailover waits until the lease's origin is down, removed or restarted, or the stream has moved.
func (u *upstream) awaitFailover(ctx context.Context, lease lb.Lease) bool {
	ticker := time.NewTicker(failoverPoll)
	defer ticker.Stop()
	for {
		origin, known := u.Balancer().Origin(lease.Origin.ID)
		if !known || origin.State == lb.Down || origin.Incarnation != lease.Origin.Incarnation {
			return true
		}
		placement, _, placed := u.Balancer().Lookup(lease.Placement.Stream)
		if !placed || placement.StateOn(lease.Origin.ID) != lb.Live {
			return true
		}
		select {
		case <-ctx.Done():
			return false
		case <-ticker.C:
		}
	}
}

func (u *upstream) probeEjected(ctx context.Context) {
	ticker := lb.NewAlignedTicker(probeTick)
	defer ticker.Stop()
	var probes sync.WaitGroup
	defer probes.Wait()
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-ticker.C:
			for key, endpoint := range u.ejected.due(now) {
				probes.Go(func() { u.probe(ctx, key, endpoint) })
			}
		}
	}
}

func (u *upstream) probe(ctx context.Context, key ejectionKey, endpoint string) {
	origin, known := u.Balancer().Origin(key.origin)
	if !known {
		u.ejected.forget(key.origin)
		return
	}
	if origin.State == lb.Down {
		return // the balancer probes it and reports when it is back
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	probe, ok := u.config.Probes[key.transport]
	if !ok {
		probe = u.checker.CheckPort
	}
	if probe(ctx, endpoint) == nil && u.ejected.readmit(key) {
		u.config.Log.InfoContext(ctx, "origin readmitted", "origin_name", origin.Name(), "origin", key.origin, "protocol", key.transport)
	}
}
