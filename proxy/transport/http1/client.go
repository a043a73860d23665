package http1

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"
	"golang.org/x/sys/unix"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/permits"
	"srsx/proxy/inet"
	"srsx/proxy/tracing"
	"srsx/proxy/transport/uplink"
)

// Failures of an origin after it has accepted the connection.
var (
	ErrBadResponse = proxy.Refusal{Status: http.StatusBadGateway, Reason: "origin's answer is not usable"}
	ErrTimeout     = proxy.Refusal{Status: http.StatusGatewayTimeout, Retryable: true, Reason: "origin does not answer in time"}
)

// IsOriginFailure reports whether err wraps [ErrBadResponse] or [ErrTimeout].
func IsOriginFailure(err error) bool {
	return errors.Is(err, ErrBadResponse) || errors.Is(err, ErrTimeout)
}

// OriginFailure wraps an error of reading from an origin in [ErrBadResponse], if needed.
func OriginFailure(err error) error {
	if err == nil || IsOriginFailure(err) {
		return err
	}
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF // sessions take io.EOF for a normal end
	}
	return fmt.Errorf("%w: %w", ErrBadResponse, err)
}

const (
	maxIdle     = 64 // connections to one origin
	maxIdleTime = 30 * time.Second
)

// Client sends requests to origins and pools their connections. It is safe for concurrent use.
type Client struct {
	NodeID  string         // of this peer, for the hop mark
	Trusted inet.Networks  // proxies whose X-Forwarded-For is passed on
	Origins Origins        // their addresses are removed from redirects
	Seats   Seats          // optional
	Timeout time.Duration  // default of [OriginRequest.Timeout]
	Uplink  *uplink.Dialer // does TLS to origins; optional
	// HidesClients keeps the address of a client from the origin.
	HidesClients bool
	// OriginQuery returns what an origin gets of a query, so that it cannot select another stream. Optional.
	OriginQuery func(query string) string
	// WithoutSecrets removes from a client's query what no origin may learn. Optional.
	WithoutSecrets func(string) string

	readers sync.Pool          // *bufio.Reader, of detached connections
	checks  singleflight.Group // by address
	first   sync.Map           // the addresses with a connection that has no seat

	mu   sync.Mutex
	idle map[string][]*originConn // guarded by mu; by address, most recently used last
}

var heads = sync.Pool{New: func() any { return new([originBuffer]byte) }} //nolint:gochecknoglobals // a free list

// ErrDial wraps the errors of [Client.Do] that come from connecting.
var ErrDial = errors.New("connect to origin")

// Do sends a request on a pooled or a new connection. A dial shows in the trace of session,
// which may be nil. At a full origin it waits for a connection. The caller must close the response.
func (c *Client) Do(ctx context.Context, permit *proxy.Permit, session proxy.Session, addr string, r *OriginRequest) (*Response, error) {
	permit.Require()

	head := heads.Get().(*[originBuffer]byte) //nolint:errcheck // the pool holds nothing else
	r.wire = head[:0]
	defer func() {
		r.wire = nil
		heads.Put(head)
	}()

	if err := r.encode(addr); err != nil {
		return nil, err
	}

	for waited := time.Duration(0); ; waited += seatWait {
		// An origin may close an idle connection at any time, so most failures on one are retried.
		for conn := c.takeIdle(addr); conn != nil; conn = c.takeIdle(addr) {
			response, err := conn.roundTrip(ctx, r)
			if err == nil || errors.Is(err, ErrTimeout) || ctx.Err() != nil {
				return response, err
			}
		}

		if leave := c.takeSeat(ctx, addr, r.Origin); leave != nil {
			return c.dial(ctx, session, addr, r, leave)
		}
		if waited >= r.Timeout || ctx.Err() != nil {
			return nil, cmp.Or(ctx.Err(), lb.ErrNoRoom)
		}
	}
}

// dial is Do on a new connection, at whose end it calls leave.
func (c *Client) dial(ctx context.Context, session proxy.Session, addr string, r *OriginRequest, leave func()) (*Response, error) {
	traced := ctx
	if session != nil {
		traced = tracing.WithSession(ctx, session)
	}
	conn, err := c.Uplink.Dial(traced, addr)
	if err != nil {
		leave()
		return nil, fmt.Errorf("%w: %w", ErrDial, err)
	}
	_ = conn.SetReadDeadline(time.Now().Add(checkInterval)) // the read fails too
	pooled := newOriginConn(c, conn, addr)
	pooled.leave = leave
	return pooled.roundTrip(ctx, r)
}

// Stream requests an endless body from the session's origin, on a connection of its own that
// closes when ctx ends. It has no other timeout: a stream may start late, and may pause.
func (c *Client) Stream(ctx context.Context, session proxy.Session, r *OriginRequest) (*Response, error) {
	dialed, err := session.Dial(ctx)
	if err != nil {
		return nil, err
	}
	addr := session.Origin().Endpoints.HTTP[0] // Dial has used it
	r.Close = true
	err = r.encode(addr)
	if err != nil {
		_ = dialed.Close()
		return nil, err
	}
	conn := newOriginConn(c, dialed, addr)
	conn.unwatch = context.AfterFunc(ctx, func() { _ = dialed.Close() })
	conn.endless = true
	return conn.roundTrip(ctx, r)
}

// IsHealthy asks the origin of a session for a path that SRS and peers serve on their HTTP port.
// Callers share a request, because its connection has no seat at the origin.
func (c *Client) IsHealthy(ctx context.Context, session proxy.Session) bool {
	addrs := session.Origin().Endpoints.HTTP
	if len(addrs) == 0 {
		return false
	}

	_, err, _ := c.checks.Do(addrs[0], func() (any, error) {
		request := c.Pull(lb.Stream{VHost: lb.DefaultVHost}, &url.URL{Path: "/api/v1/versions"}, "", "")
		request.Timeout = c.Timeout / 2
		response, err := c.Do(context.WithoutCancel(ctx), permits.Probe(), session, addrs[0], request)
		if err != nil {
			return nil, err
		}
		defer response.Close()

		if response.Status != http.StatusOK {
			return nil, ErrBadResponse
		}

		return nil, nil
	})

	return err == nil
}

func (c *Client) takeIdle(addr string) *originConn {
	c.mu.Lock()
	defer c.mu.Unlock()
	idle := c.idle[addr]
	if len(idle) == 0 {
		return nil
	}
	c.idle[addr] = idle[:len(idle)-1]
	return idle[len(idle)-1]
}

func (c *Client) putIdle(conn *originConn) {
	conn.ctx = nil
	conn.reused = true
	c.mu.Lock()
	defer c.mu.Unlock()
	idle := c.idle[conn.addr]
	if len(idle) >= maxIdle {
		conn.close()
		return
	}
	if c.idle == nil {
		c.idle = make(map[string][]*originConn)
	}
	c.idle[conn.addr] = append(idle, conn)
}

// Sweep closes idle connections that are old, or that the origin has closed or written to.
func (c *Client) Sweep(now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for addr, idle := range c.idle {
		c.idle[addr] = slices.DeleteFunc(idle, func(conn *originConn) bool {
			stale := now.Sub(conn.lastRead) >= maxIdleTime || hasEvent(conn.socket, unix.POLLIN)
			if stale {
				conn.close()
			}
			return stale
		})
		if len(c.idle[addr]) == 0 {
			delete(c.idle, addr)
		}
	}
}

// CloseIdle closes all idle connections.
func (c *Client) CloseIdle() { c.Sweep(time.Now().Add(maxIdleTime)) }

// Origins lists the registered origins.
type Origins interface {
	Origin(id lb.OriginID) (lb.OriginStatus, bool)
	Origins() []lb.OriginStatus
}
