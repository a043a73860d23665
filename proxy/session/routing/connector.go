package routing

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy"
	"srsx/proxy/origin/health"
	"srsx/proxy/session/recovery"
	"srsx/proxy/transport/uplink"
)

func (c *Config) dialTimeout() time.Duration { return recovery.DialTimeout(c.PlaceTimeout) }

// connector is the router's side towards the origins: it acquires placements, dials and probes.
type connector struct {
	config   Config
	metrics  *metrics
	balancer atomic.Pointer[lb.Balancer]
	ejected  ejections
	outliers outliers
	sweeps   sweeps
	checker  health.Checker
	health   *health.Monitor
	line     health.Line
	moves    moveLog
	graces   graces

	snapshots sync.Pool // *recovery.Snapshot; they are large, and each session needs several
}

// Balancer returns the current balancer.
func (c *connector) Balancer() lb.Balancer { return *c.balancer.Load() }

// SetBalancer switches to a balancer with the same state. Close the old one afterwards, so that
// calls that wait in it retry with the new one.
func (c *connector) SetBalancer(next lb.Balancer) { c.balancer.Store(&next) }

// Decisive returns nil if the current balancer can place new streams.
func (c *connector) Decisive() error {
	for {
		balancer := c.Balancer()
		err := balancer.Decisive()
		if !errors.Is(err, lb.ErrClosed) || balancer == c.Balancer() {
			return err
		}
	}
}

// Ejected lists the origins that this peer avoids for at least one protocol.
func (c *connector) Ejected() []lb.OriginID {
	return c.withOutliers(c.ejected.avoid(lb.SRT, lb.RTC))
}

// acquire gets a lease and avoids ejected origins. It retries each second, in case one is back.
// Only the first attempt avoids the outliers, since one of them may be the last origin of a pool.
func (c *connector) acquire(ctx context.Context, req proxy.Request) (lb.Lease, error) {
	started := time.Now()
	for isFirst := true; ; isFirst = false {
		avoid := c.ejected.avoid(req.Protocol)
		if isFirst {
			avoid = c.withOutliers(avoid)
		}
		try := ctx
		cancel := context.CancelFunc(func() {})
		if len(avoid) > 0 {
			try, cancel = context.WithTimeout(ctx, time.Second)
		}
		balancer := c.Balancer()
		lease, err := balancer.Acquire(try, lb.Want{
			Stream: req.Stream, Protocol: req.Protocol, Publish: req.Publish, Avoid: avoid,
			Movable: req.Movable, Spread: recovery.Spreads(&req), Indirect: req.Indirect,
		})
		// By the clock, because the successor of a hot restart may report the timeout first.
		deadline, _ := try.Deadline()
		timedOut := len(avoid) > 0 && !time.Now().Before(deadline) && ctx.Err() == nil
		cancel()
		temporary := errors.Is(err, lb.ErrNoOrigin) || errors.Is(err, lb.ErrUndecided) || errors.Is(err, context.DeadlineExceeded)
		retry := timedOut && temporary
		balancerReplaced := errors.Is(err, lb.ErrClosed) && balancer != c.Balancer()
		if retry || balancerReplaced {
			continue
		}
		if err == nil && req.Origin != "" && lease.Placement.StateOn(req.Origin) != lb.Absent {
			if o, known := balancer.Origin(req.Origin); known {
				lease.Origin = o.Origin
			}
		}
		if err == nil && req.Publish {
			lease.Origin = c.confirmed(ctx, lease.Origin)
		}
		c.metrics.placed(req.Protocol, time.Since(started), err)
		return lease, err
	}
}

// confirmed returns an origin with the address that its viewers will dial.
func (c *connector) confirmed(ctx context.Context, origin lb.Origin) lb.Origin {
	if c.config.ConfirmAddress == nil || !c.config.ConfirmAddress(ctx, origin) {
		return origin
	}

	if current, known := c.Balancer().Origin(origin.ID); known {
		return current.Origin
	}

	return origin
}

func (c *connector) dialOrigin(ctx context.Context, origin lb.Origin, protocol lb.Protocol) (net.Conn, error) {
	endpoints := origin.Endpoints.Of(protocol)
	if len(endpoints) == 0 {
		return nil, fmt.Errorf("dial origin %s: %w: %s", origin.Name(), proxy.ErrNotServed, protocol)
	}

	started := time.Now()
	conn, err := c.dialEndpoint(ctx, endpoints[0])
	c.metrics.dialled(protocol, time.Since(started), err)
	if err != nil {
		return nil, fmt.Errorf("dial origin %s: %w: %w", origin.Name(), proxy.ErrUnreachable, err)
	}
	c.ejected.readmit(keyOf(origin.ID, protocol))
	return conn, nil
}

// dialEndpoint gives the handshake of TLS as much time again as that of TCP.
func (c *connector) dialEndpoint(ctx context.Context, endpoint string) (net.Conn, error) {
	connecting, cancel := context.WithTimeout(ctx, c.config.dialTimeout())
	defer cancel()

	tcp, err := c.config.Dial(connecting, "tcp", uplink.Address(endpoint))
	if err != nil || !uplink.HasTLS(endpoint) {
		return tcp, err
	}

	securing, cancel := context.WithTimeout(ctx, c.config.dialTimeout())
	defer cancel()

	return c.config.Uplink.Secure(securing, tcp, endpoint)
}

// needsEncryption reports whether a stream can only be at an origin with TLS.
func (c *connector) needsEncryption(stream lb.Stream) bool {
	if _, origin, placed := c.Balancer().Lookup(stream); placed && origin.State != lb.Down {
		return lb.IsEncrypted(origin)
	}

	origins := c.Balancer().Origins()
	isPlain := func(o lb.OriginStatus) bool { return !lb.IsEncrypted(o.Origin) }

	return len(origins) > 0 && !slices.ContainsFunc(origins, isPlain)
}

// suspect ejects an origin that a session could not use. If the origin may have vanished, it returns
// the channel of a sweep, and else nil.
func (c *connector) suspect(origin lb.Origin, protocol lb.Protocol, cause error) (swept <-chan struct{}) {
	c.eject(origin, protocol, cause)
	netErr, isNetErr := errors.AsType[net.Error](cause)
	timedOut := isNetErr && netErr.Timeout()
	if timedOut || protocol == lb.SRT || errors.Is(cause, syscall.EHOSTUNREACH) {
		return c.startSweep()
	}
	return nil
}

// eject keeps this peer's new streams off an origin, and reports it to the balancer.
func (c *connector) eject(origin lb.Origin, protocol lb.Protocol, cause error) {
	endpoint := ""
	if protocol == lb.RTC {
		protocol = lb.API // signalling uses this port, and a probe can connect to it
	}
	if endpoints := origin.Endpoints.Of(protocol); len(endpoints) > 0 {
		endpoint = endpoints[0]
	}
	isNew := c.ejected.eject(keyOf(origin.ID, protocol), endpoint)
	if isNew {
		c.config.Log.Warn("origin ejected",
			"origin_name", origin.Name(), "origin", origin.ID, "protocol", protocol, "reason", proxy.ReasonText(cause))
	}
	c.Balancer().Suspect(origin.ID, cause)
}

// probeJob starts the probes of ejected origins that are due, as tasks of probes.
func (c *connector) probeJob(probes *sync.WaitGroup) jobs.Job {
	start := func(ctx context.Context) {
		for key, endpoint := range c.ejected.due(time.Now()) {
			probes.Go(func() { c.probe(ctx, key, endpoint) })
		}
	}

	return jobs.Job{Name: "origins.probe-ejected", Every: probeTick, Do: jobs.Func(start)}
}

func (c *connector) probe(ctx context.Context, key ejectionKey, endpoint string) {
	origin, known := c.Balancer().Origin(key.origin)
	if !known {
		c.ejected.forget(key.origin)
		return
	}
	if origin.State == lb.Down {
		return // the balancer probes it and reports when it is back
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	probe, ok := c.config.Probes[key.transport]
	if !ok {
		probe = c.checker.CheckPort
	}
	err := probe(ctx, endpoint)
	if err != nil {
		return
	}
	wasEjected := c.ejected.readmit(key)
	if wasEjected {
		c.config.Log.InfoContext(ctx, "origin readmitted",
			"origin_name", origin.Name(), "origin", key.origin, "protocol", key.transport)
	}
}
