package relay

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/datagram"
)

// dialTimeout applies to origins that have a host name or accept only TCP.
const dialTimeout = 3 * time.Second

// upstream is a flow's own way to its origin. What cannot be written is lost.
type upstream interface {
	// start hands what comes to take, by a goroutine of work if it needs one, until
	// the upstream is closed. ended is called if the origin does that.
	start(work *sync.WaitGroup, take datagram.Take, ended func(error)) error
	write(b []byte, out *datagram.Sender)
	close() error
}

// udpUpstream lasts while the origin's port is closed: it may be open again soon.
type udpUpstream struct{ *datagram.Socket }

func (u udpUpstream) start(_ *sync.WaitGroup, take datagram.Take, _ func(error)) error {
	return u.Start(take)
}

func (u udpUpstream) write(b []byte, out *datagram.Sender) { out.Queue(u.Socket, b, datagram.Way{}) }

func (u udpUpstream) close() error { return u.Close() }

type tcpUpstream struct{ *framedConn }

func (t tcpUpstream) start(work *sync.WaitGroup, take datagram.Take, ended func(error)) error {
	work.Go(t.writeLoop)
	work.Go(func() {
		b := make([]byte, maxDatagram)
		for {
			n, err := t.read(b)
			if err != nil {
				ended(fmt.Errorf("%w: %v", errOrigin, err)) //nolint:errorlint // its EOF is not the client's
				return
			}
			take(b[:n], datagram.Way{}, nil)
		}
	})
	return nil
}

func (t tcpUpstream) write(b []byte, _ *datagram.Sender) { t.queue(b) }

func (t tcpUpstream) close() error { return t.Close() }

// openFlow returns nil on failure, or if the origin is dialled in the background. The client then
// repeats its check.
func (r *Relay) openFlow(t Ticket, end Endpoint) *flow {
	if end != nil {
		return r.addFlow(t, here{end})
	}
	o, known := r.config.Finder.Origin(t.Origin)
	if !known || proxy.FingerprintOf(o.ID, o.Incarnation) != t.Incarnation {
		r.drops.count(dropOrigin)
		return nil
	}
	network, addr, ok := mediaEndpoint(o.Origin)
	if !ok {
		r.drops.count(dropOrigin)
		return nil
	}
	if to, err := netip.ParseAddrPort(addr); err == nil && network == "udp" {
		socket, err := datagram.Dial(to, nil)
		if err != nil {
			r.drops.count(dropOrigin)
			return nil
		}
		return r.addFlow(t, udpUpstream{socket})
	}
	r.dialAsync(t, network, addr)
	return nil
}

// mediaEndpoint returns the origin's WebRTC address, preferring UDP.
func mediaEndpoint(o lb.Origin) (network, addr string, ok bool) {
	for _, network := range []string{"udp", "tcp"} {
		for _, endpoint := range o.Endpoints.RTC {
			if addr, found := strings.CutPrefix(endpoint, network+"://"); found {
				return network, addr, true
			}
		}
	}
	return "", "", false
}

// dialAsync opens a flow in the background, with at most one dial per session.
func (r *Relay) dialAsync(t Ticket, network, addr string) {
	const maxDials = 256
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.dialling[t.ID] || len(r.dialling) >= maxDials || r.ctx.Err() != nil {
		return
	}
	r.dialling[t.ID] = true
	r.work.Go(func() {
		conn, err := r.dial(network, addr)
		if err != nil {
			r.config.Log.Info("origin not reached", "kind", t.Kind, "origin", t.Origin, "err", err)
		} else {
			r.addFlow(t, conn)
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.dialling, t.ID)
	})
}

func (r *Relay) dial(network, addr string) (upstream, error) {
	ctx, cancel := context.WithTimeout(r.ctx, dialTimeout)
	defer cancel()
	conn, err := (&net.Dialer{}).DialContext(ctx, network, addr)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", proxy.ErrUnreachable, err)
	}
	if udp, ok := conn.(*net.UDPConn); ok {
		socket, err := datagram.New(udp, nil)
		return udpUpstream{socket}, err
	}
	return tcpUpstream{newFramedConn(conn)}, nil
}

// addFlow starts a flow, or returns the session's existing one. It returns nil if it is refused.
func (r *Relay) addFlow(t Ticket, up upstream) *flow {
	_, local := up.(here)
	f := &flow{relay: r, upstream: up, local: local, ticket: t, done: make(chan struct{})}
	f.lastSeen.Store(r.clock.Load())
	r.mu.Lock()
	if other := r.flows[t.ID]; other != nil {
		r.addUfragLocked(other, t.Ufrag, t.Password)
		r.mu.Unlock()
		if other.upstream != up {
			_ = up.close()
		}
		return other
	}
	if reason := r.admitLocked(t); reason != dropNone {
		r.mu.Unlock()
		_ = up.close()
		r.drops.count(reason)
		return nil
	}
	r.open[f] = struct{}{}
	r.addUfragLocked(f, t.ID, t.Password)
	if t.Ufrag != t.ID {
		r.addUfragLocked(f, t.Ufrag, t.Password)
	}
	e := r.takePendingLocked(t)
	f.needsSession = e == nil
	err := up.start(&r.work, f.fromOrigin, f.end)
	r.mu.Unlock()

	if err != nil {
		defer f.end(err)
	}
	if e != nil {
		e.unwatch()
		f.adopt(e.session)
	}
	return f
}

// takePendingLocked removes a session's pending entries and returns the one with a proxy.Session.
func (r *Relay) takePendingLocked(t Ticket) (holder *pendingSession) {
	for _, name := range []string{t.Ufrag, t.ID} {
		if e := r.pending[name]; e != nil {
			delete(r.pending, name)
			if e.session != nil {
				holder = e
			}
		}
	}
	return holder
}

// admitLocked returns dropNone if the session may open a flow.
func (r *Relay) admitLocked(t Ticket) dropReason {
	_, ended := r.ended[t.ID]
	e := r.pending[t.Ufrag]
	here := e != nil && e.session != nil
	switch {
	case r.ctx.Err() != nil, ended, r.draining && !here:
		return dropEnded
	case len(r.open) >= r.config.MaxFlows:
		return dropFull
	default:
		return dropNone
	}
}

// appendPathLocked adds a path. At the limit it evicts the idlest path that is not selected.
func (f *flow) appendPathLocked(p *path) (evicted *path) {
	paths := append(slices.Clone(f.paths), p)
	if len(paths) > maxPaths {
		at := -1
		for i, other := range paths[:maxPaths] {
			if other != f.selected.Load() && (at < 0 || other.lastSeen.Load() < paths[at].lastSeen.Load()) {
				at = i
			}
		}
		evicted = paths[at]
		paths = slices.Delete(paths, at, at+1)
		f.forgetLocked(evicted)
	}
	f.paths = paths
	return evicted
}

func (r *Relay) forgetPathLocked(p *path) {
	if r.paths[p.way] == p {
		delete(r.paths, p.way)
	}
}

// removePath removes p from the flow, but not from Relay.paths.
func (f *flow) removePath(p *path) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.paths = slices.DeleteFunc(slices.Clone(f.paths), func(other *path) bool { return other == p })
	f.forgetLocked(p)
}

// forgetLocked stops sending on p.
func (f *flow) forgetLocked(p *path) {
	for i := range f.transactions {
		if f.transactions[i].path == p {
			f.transactions[i].path = nil
		}
	}
	if f.selected.Load() != p {
		return
	}
	// Use the most recently active path until the client nominates again.
	var best *path
	for _, other := range f.paths {
		if best == nil || other.lastSeen.Load() > best.lastSeen.Load() {
			best = other
		}
	}
	f.selected.Store(best)
	f.nominated = false
}
