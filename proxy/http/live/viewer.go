package live

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"syscall"
	"time"

	"srsx/proxy"
	"srsx/proxy/panics"
	"srsx/proxy/session/failover"
	"srsx/proxy/session/follow"
	"srsx/proxy/transport/http1"
	"srsx/proxy/transport/listen"
	"srsx/proxy/transport/relay"
)

// viewer relays a live body to one player, on the engine's sockets. It is the [follow.Protocol] of its
// session.
type viewer struct {
	server    *Server
	request   string // see [http1.Repeat]
	ext       string
	isRemuxed bool          // the request asks for FLV, and the player gets MPEG-TS
	release   func()        // frees the player's place at the listener
	session   proxy.Session // next to mu, since each frame needs both

	mu       sync.Mutex // guards what follows; the methods need it unless they take it
	client   relay.Socket
	ended    bool
	current  *leg // nil between two origins
	next     *leg // in a planned move
	first    leg  // inline, which saves a cache miss for each frame
	out      output
	ignored  int     // bytes from the player
	ending   *ending // nil while media flows
	follower *follow.Follower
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
	v.first.begin(v, response)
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
		v.session.Meter().MeasureViewer(v)
		v.out.write = v.write
		v.current = &v.first
		v.first.viewer = v
		v.first.origin = v.session.Origin().ID
		v.first.attach(origin)
		v.follower = follow.Start(v.session, failover.Config{StallLimit: follow.StallLimit}, v, &v.first)
		v.first.upstream = v.follower.First()
		v.throttle()
		v.afterOutput(bodyErr)
	})
	context.AfterFunc(ctx, func() { v.locked(func() { v.abort(context.Cause(ctx)) }) })
}

// afterOutput acts on what the current leg has sent.
func (v *viewer) afterOutput(err error) {
	if v.out.timeline.CodecChanged() {
		v.finish(proxy.ErrCodecChanged, v.out.trailer())
		return
	}

	if v.out.flowing {
		v.ending = nil
		v.current.upstream.Flowing()
	}
	if v.next != nil && v.next.lead.Complete() && v.out.timeline.Reached() {
		v.next.upstream.Ready(0)
	}
	switch {
	case errors.Is(err, io.EOF):
		v.current.fail(errLastChunk)
	case err != nil:
		v.current.fail(err)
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
	if v.current != nil {
		v.current.socket.SetReading(v.client.Backlog() == 0)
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
	case listen.IsTimeout(end.Err): // a read may be the first to get the kernel's error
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
		if errors.As(reason, new(syscall.Errno)) {
			http1.ResetOnClose(conn)
		}
	})
}

// end closes the legs, and ends the session in the background.
//
//nolint:contextcheck // the session has its own context
func (v *viewer) end(reason error, closeClient func()) {
	v.ended = true
	if v.current != nil {
		v.current.close()
	}
	if v.follower != nil {
		v.follower.Stop() // closes the other legs
	}
	go func() { // off the event loop
		defer v.release()
		defer panics.Recover(nil)
		v.session.End(cmp.Or(context.Cause(v.session.Context()), reason))
		closeClient()
	}()
}
