package srt

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"srsx/proxy"
	"srsx/proxy/datagram"
	"srsx/proxy/srt/wire"
)

var (
	errOriginEnded  = errors.New("origin ended the connection")
	errOriginGone   = errors.New("origin's port is closed")
	errClientSilent = errors.New("client is silent")
	errOriginSilent = errors.New("origin is silent")
)

// sides selects which ends of a flow get a shutdown packet.
type sides uint8

const (
	toClient sides = 1 << iota
	toOrigin
)

// flow is a relayed connection. While it is half-open, the goroutine running open owns it. Once it
// is up, the socket readers relay its packets, and any goroutine may end it.
type flow struct {
	identity

	server  *Server
	caller  caller
	client  datagram.Path
	exempt  bool          // from the per-client limit
	session proxy.Session // set before dialling

	hello      wire.Handshake // the client's conclusion
	conclusion []byte         // the same, as a packet
	arrived    time.Time

	// mu guards the next three fields. Relaying does not take it.
	mu      sync.Mutex
	attempt *attempt // nil unless dialling
	reply   []byte   // the origin's conclusion, as sent to the client
	replied time.Time

	up       atomic.Bool // once true, upstream and originID never change
	upstream *upstream
	originID uint32

	closed                 atomic.Bool
	clientIdle, originIdle atomic.Int32 // ticks of expire since the last packet
}

// fromClient relays a packet to the origin. The flow must be up.
func (f *flow) fromClient(p []byte, out *datagram.Sender) {
	if f.clientIdle.Load() != 0 {
		f.clientIdle.Store(0)
	}
	if !wire.IsControl(p) {
		f.session.Count(int64(len(p)-wire.HeaderSize), 0)
	}
	out.Queue(f.upstream.socket, p, datagram.Path{})
	if wire.IsA(p, wire.ControlShutdown) {
		out.Flush() // end may close the socket
		f.end(nil, 0)
	}
}

// fromOrigin relays a packet to the client, or continues the handshake of a half-open flow.
func (f *flow) fromOrigin(u *upstream, p []byte, out *datagram.Sender) {
	if !f.up.Load() {
		f.handleReply(u, p)
		return
	}
	if f.originIdle.Load() != 0 {
		f.originIdle.Store(0)
	}
	switch {
	case !wire.IsControl(p):
		f.session.Count(0, int64(len(p)-wire.HeaderSize))
	case wire.IsA(p, wire.ControlHandshake):
		return // a duplicate: the client already has the reply, with our cookie
	}
	out.Queue(f.server.port, p, f.client)
	if wire.IsA(p, wire.ControlShutdown) {
		f.end(errOriginEnded, 0)
	}
}

// end ends an established flow. Only the first call counts.
func (f *flow) end(err error, notify sides) {
	if !f.closed.CompareAndSwap(false, true) {
		return
	}
	defer f.server.running.Done() // keep the port open until both sides are notified
	// Remove first, so that no packet follows the shutdown.
	f.server.table.remove(f, outcome{}, time.Now())
	if notify&toClient != 0 {
		f.server.send(wire.AppendShutdown(nil, f.caller.id), f.client)
	}
	if notify&toOrigin != 0 {
		f.upstream.send(wire.AppendShutdown(nil, f.originID))
	}
	f.session.End(err)
	f.server.origins.release(f.upstream, f)
}

// originClosed handles an ICMP port unreachable.
func (f *flow) originClosed(u *upstream, err error) {
	if f.up.Load() {
		f.end(errOriginGone, toClient)
		return
	}
	f.deliver(u, stepResult{err: fmt.Errorf("%w: %w", proxy.ErrUnreachable, err)})
}

// resendReply answers a retransmitted conclusion.
func (f *flow) resendReply(h wire.Handshake, now time.Time) {
	f.mu.Lock()
	reply, replied := slices.Clone(f.reply), f.replied
	f.mu.Unlock()
	if len(reply) == 0 || h.FirstPacket != f.hello.FirstPacket {
		return
	}
	wire.Delay(reply, now.Sub(replied))
	f.server.send(reply, f.client)
}

// open connects the flow to its origin, or rejects the caller.
func (f *flow) open(ctx context.Context) {
	s := f.server
	defer s.table.endHandshake(f)
	session, err := s.config.Opener.Open(ctx, f.request)
	if err != nil {
		s.refusals.Log(f.request.Client, err)
		f.refuse(err)
		return
	}
	f.session = session
	s.running.Add(1)                                    // until the flow ends
	if err = f.connect(session.Context()); err != nil { //nolint:contextcheck // the session's context comes from ctx
		s.running.Done()
		session.End(err) // first, because a rejected caller may retry at once
		f.refuse(err)
		return
	}
	context.AfterFunc(session.Context(), func() { f.end(context.Cause(session.Context()), toClient|toOrigin) }) //nolint:contextcheck // the context has ended
}

func (f *flow) refuse(err error) {
	reason := reasonOf(err)
	f.server.table.remove(f, outcome{rejected: true, reason: reason}, time.Now())
	f.server.reject(f.hello, f.client, reason)
}
