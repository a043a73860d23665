package routing

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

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
	health   health.Monitor
	line     health.Line
	moves    moveLog
	graces   graces
	warnings rate.Sometimes // that descriptors have run out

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

// acquire gets a lease and avoids ejected origins. It retries each second, in case one is back.
// Only the first attempt avoids those that it reaches, since one may be the last origin of a pool.
// It also avoids those that have just failed the caller, whatever their record says by now.
func (c *connector) acquire(ctx context.Context, req proxy.Request, failed ...lb.OriginID) (lb.Lease, error) {
	started := time.Now()
	for isFirst := true; ; isFirst = false {
		avoid, all := c.health.Avoid(req.Stream, req.Protocol)
		if isFirst {
			avoid = slices.Concat(all, failed)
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
	if lb.IsOwnFault(err) {
		return nil, c.outOfDescriptors(ctx, err)
	}
	if err != nil {
		return nil, fmt.Errorf("dial origin %s: %w: %w", origin.Name(), proxy.ErrUnreachable, err)
	}

	c.health.Note(ctx, &origin, protocol, health.Event{Kind: health.Dialed})

	return conn, nil
}

// outOfDescriptors tells the operator, and returns the client's error.
func (c *connector) outOfDescriptors(ctx context.Context, cause error) error {
	c.warnings.Do(func() {
		c.config.Log.ErrorContext(ctx, "this peer is out of file descriptors", "err", cause, "next", "raise LimitNOFILE or ulimit -n, and restart it")
	})

	return &proxy.LimitError{Limit: "file descriptors"}
}

// dialEndpoint gives the handshake of TLS as much time again as that of TCP.
func (c *connector) dialEndpoint(ctx context.Context, endpoint string) (net.Conn, error) {
	var tcp net.Conn
	err := jobs.Attempt(ctx, c.config.dialTimeout(), func(ctx context.Context) (err error) {
		tcp, err = c.config.Dial(ctx, "tcp", uplink.Address(endpoint))
		return err
	})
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
