package port

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"
	"time"

	"srsx/lb/jobs"
)

// ErrProcessDied means that the peer's host is up but refuses connections. A firewall that sends
// resets looks the same, so confirm it with a majority before acting (see [Port.Probe]).
var ErrProcessDied = errors.New("process of the peer has ended")

// serveLiveness holds an idle connection until it closes.
func serveLiveness(ctx context.Context, c *Conn) {
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	defer func() { _ = c.Close() }()
	_, _ = c.Read(make([]byte, 1))
}

// WatchProcess holds a connection to a peer and returns [ErrProcessDied] when it ends with EOF or
// a reset and the same address then refuses a new one. That takes a round trip instead of an
// election timeout. Any other failure, including a refused first dial, is inconclusive and
// retried. The only other results are the cause of ctx and, after Close, net.ErrClosed.
func (p *Port) WatchProcess(ctx context.Context, to Target) error {
	backoff := jobs.Backoff{Min: minRewatchPause, Max: maxRewatchPause}
	for {
		conn, err := p.Dial(ctx, KindLiveness, to)
		for err == nil {
			backoff.Reset()
			p.config.Log.DebugContext(ctx, "liveness link begins", "peer", conn.peer.ID, "addr", conn.peer.Addr)
			conn, err = p.awaitClose(ctx, conn)
		}
		if errors.Is(err, ErrProcessDied) {
			return err
		}

		pause := backoff.Next()
		p.config.Log.DebugContext(ctx, "liveness link ends", "peer", to.String(), "err", err, "pause", pause)
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-p.done:
			return net.ErrClosed
		case <-time.After(pause):
		}
	}
}

// awaitClose waits for conn to close. It returns a new connection if the process is alive.
func (p *Port) awaitClose(ctx context.Context, conn *Conn) (*Conn, error) {
	defer func() { _ = conn.Close() }()
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	_, err := conn.Read(make([]byte, 1))
	if !stop() {
		return nil, context.Cause(ctx)
	}
	if err == nil {
		return nil, errors.New("unexpected data on a liveness link")
	}
	if !endedByPeer(err) {
		return nil, err
	}
	return p.confirm(ctx, Target{ID: conn.peer.ID, Addr: conn.peer.Addr})
}

// endedByPeer distinguishes EOF and reset from timeouts and a local close.
func endedByPeer(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) ||
		errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}

// confirm dials to.Addr, which must be ip:port, and returns [ErrProcessDied] if it is refused. A
// dying process may still accept and then drop the connection, so that case is retried.
func (p *Port) confirm(ctx context.Context, to Target) (*Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, p.config.ProbeTimeout)
	defer cancel()

	backoff := jobs.Backoff{Min: time.Millisecond, Max: confirmTimeout}
	for {
		conn, err := p.Dial(ctx, KindLiveness, to)
		switch {
		case err == nil:
			return conn, nil
		case errors.Is(err, syscall.ECONNREFUSED):
			return nil, fmt.Errorf("%w: %w", ErrProcessDied, err)
		case !endedByPeer(err) || !jobs.Sleep(ctx, backoff.Next()):
			return nil, err
		}
	}
}

// Probe returns nil if the peer answers and [ErrProcessDied] if all its addresses refuse. Any other
// error is inconclusive. It takes at most Config.ProbeTimeout per address.
func (p *Port) Probe(ctx context.Context, to Target) error {
	if to.Addr == "" {
		to.Addr = p.config.Resolve(to.ID)
	}
	host, service, err := net.SplitHostPort(to.Addr)
	if err != nil {
		return fmt.Errorf("probe peer %v: %w", to, err)
	}
	// Resolve here: the dialer reports only the first address's error, and a refused DNS query
	// would look like a dead peer.
	hosts, err := net.DefaultResolver.LookupHost(ctx, host)
	if err != nil {
		return fmt.Errorf("probe peer %v: %s", to, err) //nolint:errorlint // hidden on purpose, see above
	}
	var died, inconclusive error
	for _, h := range hosts {
		conn, err := p.confirm(ctx, Target{ID: to.ID, Addr: net.JoinHostPort(h, service)})
		switch {
		case err == nil:
			return conn.Close()
		case errors.Is(err, ErrProcessDied):
			died = err
		default:
			inconclusive = err
		}
	}
	return cmp.Or(inconclusive, died)
}
