package srt

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/srt/wire"
)

const (
	// resendInterval is libsrt's handshake retransmission interval.
	resendInterval = 250 * time.Millisecond
	// maxCollisions bounds the retries after errCollision.
	maxCollisions = 3
)

var (
	errSilent    = errors.New("origin does not answer the handshake")
	errBadReply  = errors.New("origin's answer is not a version 5 handshake")
	errCollision = errors.New("origin chose a socket id already in use for the client's address")
)

// attempt is one handshake with one address of an origin.
type attempt struct {
	upstream *upstream
	results  chan stepResult
}

// stepResult is the outcome of one handshake step.
type stepResult struct {
	cookie uint32 // from the induction response
	up     bool
	err    error
}

// connect dials the session's origin and fails over to others until the handshake timeout.
func (f *flow) connect(ctx context.Context) error {
	ctx, cancel := context.WithDeadline(ctx, f.arrived.Add(f.server.config.HandshakeTimeout))
	defer cancel()
	for collisions := 0; ; {
		var err error
		if f.request.Shared {
			err = f.dialAddr(ctx, f.server.local.addr)
		} else {
			err = f.dialOrigin(ctx, f.session.Origin())
		}
		switch {
		case errors.Is(err, errCollision) && collisions < maxCollisions:
			collisions++
		case !errors.Is(err, proxy.ErrUnreachable) || ctx.Err() != nil || f.request.Shared:
			return err
		default:
			if unreachable := f.session.Unreachable(ctx, err); unreachable != nil {
				return unreachable
			}
		}
	}
}

// dialOrigin tries each of an origin's addresses. It returns [proxy.ErrUnreachable] if none
// answers.
func (f *flow) dialOrigin(ctx context.Context, origin lb.Origin) error {
	addrs, err := resolve(ctx, origin.Endpoints.SRT)
	if err != nil {
		return fmt.Errorf("origin %s: %w", origin.ID, err)
	}
	dialled := proxy.Step(f.session.Context(), "dial") //nolint:contextcheck // the session's context carries the trace
	defer func() { dialled(err) }()
	for _, addr := range addrs {
		if err = f.dialAddr(ctx, addr); err == nil || !errors.Is(err, proxy.ErrUnreachable) || ctx.Err() != nil {
			break
		}
	}
	if err != nil {
		return fmt.Errorf("origin %s: %w", origin.ID, err)
	}
	return nil
}

// resolve returns the addresses of the first UDP endpoint.
func resolve(ctx context.Context, endpoints []string) ([]netip.AddrPort, error) {
	i := slices.IndexFunc(endpoints, func(e string) bool { return !strings.HasPrefix(e, "tcp://") })
	if i < 0 {
		return nil, fmt.Errorf("%w: %s", proxy.ErrNotServed, lb.SRT)
	}
	host, service, err := net.SplitHostPort(strings.TrimPrefix(endpoints[i], "udp://"))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", proxy.ErrUnreachable, err)
	}
	port, err := strconv.ParseUint(service, 10, 16)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", proxy.ErrUnreachable, err)
	}
	ips := make([]netip.Addr, 1)
	if ips[0], err = netip.ParseAddr(host); err != nil {
		if ips, err = net.DefaultResolver.LookupNetIP(ctx, "ip", host); err != nil {
			return nil, fmt.Errorf("%w: %w", proxy.ErrUnreachable, err)
		}
	}
	addrs := make([]netip.AddrPort, len(ips))
	for i, ip := range ips {
		addrs[i] = netip.AddrPortFrom(ip.Unmap(), uint16(port))
	}
	return addrs, nil
}

// dialAddr handshakes with one address. On success the flow is up.
func (f *flow) dialAddr(ctx context.Context, addr netip.AddrPort) error {
	u, err := f.server.origins.acquire(addr, f)
	if err != nil {
		return fmt.Errorf("%w: %w", proxy.ErrUnreachable, err)
	}
	a := &attempt{upstream: u, results: make(chan stepResult, 4)}
	f.mu.Lock()
	f.attempt = a
	f.mu.Unlock()
	err = f.handshake(ctx, a)
	f.mu.Lock()
	f.attempt = nil
	up := f.up.Load()
	f.mu.Unlock()
	if up {
		return nil // even if the timeout fired at the same moment
	}
	f.server.origins.release(u, f)
	return err
}

// handshake replays the caller's handshake, with retransmissions.
func (f *flow) handshake(ctx context.Context, a *attempt) error {
	induction := f.hello.InductionRequest()
	induction.PeerIP = wire.EncodeIP(a.upstream.addr.Addr())
	request := induction.Append(nil)
	a.upstream.send(request)
	resend := time.NewTicker(resendInterval)
	defer resend.Stop()
	timeout := time.NewTimer(f.server.config.OriginTimeout)
	defer timeout.Stop()
	for sent := time.Now(); ; {
		select {
		case <-ctx.Done():
			if errors.Is(ctx.Err(), context.DeadlineExceeded) {
				return fmt.Errorf("%w: %w", proxy.ErrUnreachable, errSilent)
			}
			return context.Cause(ctx)
		case <-timeout.C:
			if len(a.results) > 0 {
				continue // the origin answered in time; we were slow
			}
			return fmt.Errorf("%w: %w", proxy.ErrUnreachable, errSilent)
		case now := <-resend.C:
			wire.Delay(request, now.Sub(sent))
			sent = now
			a.upstream.send(request)
		case got := <-a.results:
			if got.up || got.err != nil {
				return got.err
			}
			// The origin is alive. It may call hooks now, so only the caller's timeout applies.
			timeout.Stop()
			request, sent = f.originConclusion(a, got.cookie), time.Now()
			a.upstream.send(request)
		}
	}
}

// originConclusion adapts the caller's conclusion for the origin.
func (f *flow) originConclusion(a *attempt, cookie uint32) []byte {
	p := slices.Clone(f.conclusion)
	wire.SetCookie(p, cookie)
	wire.SetPeerIP(p, a.upstream.addr.Addr())
	wire.Delay(p, time.Since(f.arrived))
	return p
}

// deliver passes a result to the current attempt, if that uses u.
func (f *flow) deliver(u *upstream, result stepResult) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.attempt == nil || f.attempt.upstream != u {
		return
	}
	select {
	case f.attempt.results <- result:
	default: // duplicates filled the queue; the handshake is retransmitted
	}
}

// handleReply runs in the upstream's reader, so that media right behind the reply is not lost.
func (f *flow) handleReply(u *upstream, p []byte) {
	h, err := wire.ParseHandshake(p)
	if err != nil {
		f.server.metrics.drop(dropMalformed)
		return
	}
	reason, rejected := h.Kind.Rejects()
	switch {
	case rejected:
		f.deliver(u, stepResult{err: rejectedError{reason}})
	case h.IsInductionResponse():
		f.deliver(u, stepResult{cookie: h.Cookie})
	case h.Kind == wire.Conclusion && !h.Old() && h.SocketID != 0:
		f.establish(u, p, h)
	default:
		f.deliver(u, stepResult{err: errBadReply})
	}
}

// establish forwards the origin's conclusion and marks the flow up.
func (f *flow) establish(u *upstream, p []byte, h wire.Handshake) {
	f.mu.Lock()
	wanted := f.attempt != nil && f.attempt.upstream == u && !f.up.Load()
	err := error(nil)
	if wanted {
		f.upstream, f.originID = u, h.SocketID
		if f.server.table.join(f) {
			f.reply, f.replied = slices.Clone(p), time.Now()
			wire.SetCookie(f.reply, f.hello.Cookie)
			wire.SetPeerIP(f.reply, f.caller.addr.Addr())
			f.up.Store(true)
			f.server.send(f.reply, f.client)
		} else {
			err = errCollision
		}
	}
	f.mu.Unlock()
	if !wanted || err != nil {
		u.send(wire.AppendShutdown(nil, h.SocketID))
	}
	if wanted {
		f.deliver(u, stepResult{up: err == nil, err: err})
	}
}

// Probe returns nil if the endpoint answers an SRT induction.
func Probe(ctx context.Context, endpoint string) error {
	addrs, err := resolve(ctx, []string{endpoint})
	if err != nil {
		return err
	}
	for _, addr := range addrs {
		if err = probe(ctx, addr); err == nil {
			return nil
		}
	}
	return err
}

func probe(ctx context.Context, addr netip.AddrPort) error {
	conn, err := (&net.Dialer{}).DialContext(ctx, "udp", addr.String())
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	const anyID, mtu, window = 1, 1500, 8192
	induction := wire.Handshake{SocketID: anyID, MTU: mtu, Window: window}.InductionRequest()
	if _, err = conn.Write(induction.Append(nil)); err != nil {
		return err
	}
	b := make([]byte, wire.MaxHandshake)
	n, err := conn.Read(b)
	if err != nil {
		return fmt.Errorf("probe: %w", errors.Join(err, ctx.Err()))
	}
	_, err = wire.ParseHandshake(b[:n])
	return err
}
