package live

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/panics"
	"srsx/proxy/transport/http1"
	"srsx/proxy/transport/listen"
	"srsx/proxy/transport/relay"
)

// viewer relays a live body to one player. At rest it runs on the engine's sockets alone; see
// failover.go for the changes of origin.
type viewer struct {
	server  *Server
	session proxy.Session
	request string // see [http1.Repeat]
	ext     string
	release func() // frees the player's place at the listener

	mu      sync.Mutex // guards what follows; the methods need it unless they take it
	client  relay.Socket
	ignored int // bytes from the player
	out     output
	current *upstream // nil while the router is asked for an origin
	first   upstream  // inline, which saves a cache miss for each frame
	next    *upstream // during a planned move
	outage  *outage   // nil while media flows
	ended   bool
}

// upstream is one request to an origin.
type upstream struct {
	body
	socket relay.Socket // nil until the origin has answered
	cancel func()       // aborts the request; may be nil
	target *lb.Origin   // of a planned move
	lead   lead
}

func (u *upstream) close() {
	if u != nil && u.cancel != nil {
		u.cancel()
	}
	if u != nil && u.socket != nil {
		u.socket.Close()
	}
}

// locked runs f with the lock, unless the viewer has ended. A panic ends the viewer.
func (v *viewer) locked(f func()) {
	v.mu.Lock()
	defer v.mu.Unlock()
	defer panics.Recover(func(reason error) {
		if !v.ended {
			v.abort(reason)
		}
	})
	if !v.ended {
		f()
	}
}

// sendHead answers the player before the engine has its socket, since the session may be over already.
// Media that came with the origin's head shares the write. The error is that of [output.forward].
func (v *viewer) sendHead(w *http1.Writer, response *http1.Response) error {
	v.first.begin(v.ext, response)
	v.out.write = func(b []byte) {
		v.session.Count(0, int64(len(b)))
		_, _ = w.Write(b) // only buffers so few bytes
	}
	err := v.out.forward(&v.first.body, response.Buffered())
	w.StartStream(v.out.chunked)
	return err
}

// start hands both connections to the engine. bodyErr is the result of sendHead.
func (v *viewer) start(client, origin net.Conn, bodyErr error, done func()) {
	ctx := v.session.Context()
	slot := listen.SlotOf(client)
	v.release = func() {
		slot.Release()
		done()
	}
	v.locked(func() {
		v.client = v.server.Engine.Attach(client, relay.SocketConfig{
			OnRead:       func(b []byte) { v.locked(func() { v.ignore(b) }) },
			OnDrain:      func() { v.locked(v.throttle) },
			OnError:      func(end relay.End) { v.locked(func() { v.clientFailed(end) }) },
			WriteTimeout: v.server.WriteTimeout,
		})
		v.client.SetReading(true)
		v.out.write = v.write
		v.current = &v.first
		v.attach(v.current, origin)
		v.afterOutput(bodyErr)
	})
	v.session.Watch(func() { go v.locked(v.retarget) })
	context.AfterFunc(ctx, func() { v.locked(func() { v.abort(context.Cause(ctx)) }) }) //nolint:contextcheck // the session has its own context
}

// begin prepares for the body of a response.
func (u *upstream) begin(ext string, response *http1.Response) {
	u.chunked = response.Chunked
	u.splitAs(ext)
}

func (v *viewer) attach(u *upstream, conn net.Conn) {
	u.socket = v.server.Engine.Attach(conn, relay.SocketConfig{
		OnRead:  func(b []byte) { v.locked(func() { v.receive(u, b) }) },
		OnError: func(end relay.End) { v.locked(func() { v.upstreamEnded(u, end.Err) }) },
	})
	u.socket.SetReading(true)
}

func (v *viewer) receive(u *upstream, b []byte) {
	switch u {
	case v.current:
		v.afterOutput(v.out.forward(&u.body, b))
	case v.next:
		if err := v.out.prepare(&u.body, &u.lead, b); err != nil {
			v.upstreamEnded(u, err)
		} else if u.lead.complete {
			u.socket.SetReading(false)
			v.afterOutput(nil)
		}
	}
}

// afterOutput acts on what the current upstream has sent.
func (v *viewer) afterOutput(err error) {
	if v.out.flowing {
		v.endOutage()
	}
	switch {
	case errors.Is(err, io.EOF):
		v.upstreamEnded(v.current, errLastChunk)
	case err != nil:
		v.upstreamEnded(v.current, err)
	case v.next != nil && v.next.lead.complete && (v.out.timeline.Reached() || v.outage != nil):
		v.changeOver()
	case v.client.Backlog() > 0:
		v.throttle()
	}
}

func (v *viewer) write(b []byte) {
	v.session.Count(0, int64(len(b)))
	v.client.Write(b)
}

// throttle reads from the origin only while the player keeps up.
func (v *viewer) throttle() {
	if u := v.current; u != nil && u.socket != nil {
		u.socket.SetReading(v.client.Backlog() == 0)
	}
}

// ignore drops the player's bytes: the origin would take them for a request.
func (v *viewer) ignore(b []byte) {
	const maxIgnored = 128 << 10
	v.ignored += len(b)
	if v.ignored > maxIgnored {
		v.abort(nil)
	}
}

func (v *viewer) clientFailed(end relay.End) {
	switch {
	case end.Writing && errors.Is(end.Err, os.ErrDeadlineExceeded):
		v.abort(proxy.ErrSlow)
	case errors.Is(end.Err, panics.ErrPanic):
		v.abort(end.Err)
	default:
		v.abort(nil)
	}
}

// abort ends the session at once.
func (v *viewer) abort(reason error) { v.end(reason, v.client.Close) }

// finish ends the session and delivers the backlog and last. A player notices an incomplete body
// by the missing last chunk, or by a reset if the origin's connection had one.
func (v *viewer) finish(reason error, last []byte) {
	v.end(reason, func() {
		conn, unsent, err := v.client.Detach()
		if err != nil {
			return
		}
		defer conn.Close()
		_ = conn.SetWriteDeadline(time.Now().Add(v.server.WriteTimeout)) // the write fails too
		_, _ = conn.Write(append(unsent, last...))                       // the session is over either way
		if tcp, ok := listen.TCPConn(conn); ok && errors.As(reason, new(syscall.Errno)) {
			_ = tcp.SetLinger(0)
		}
	})
}

func (v *viewer) end(reason error, closeClient func()) {
	v.ended = true
	v.current.close()
	v.next.close()
	v.endOutage()
	go func() { // off the event loop
		defer v.release()
		defer panics.Recover(nil)
		v.session.End(cmp.Or(context.Cause(v.session.Context()), reason))
		closeClient()
	}()
}
