package live

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/media/remux"
	"srsx/proxy/media/splice"
	"srsx/proxy/session/failover"
	"srsx/proxy/session/follow"
	"srsx/proxy/transport/http1"
	"srsx/proxy/transport/relay"
)

var (
	// errLastChunk means that the origin has announced the end of the stream.
	errLastChunk = fmt.Errorf("last chunk: %w", io.EOF)
	errOpaque    = errors.New("player has got bytes that no other body can continue")
)

// leg is a viewer's request to one origin, and a [follow.Conn]. Its exported methods take the
// viewer's lock, and the others need it.
type leg struct {
	body
	socket   relay.Socket
	upstream follow.Upstream
	viewer   *viewer
	closed   bool
	ahead    []byte // came with the response head, and is not read yet
	lead     splice.Lead
	origin   lb.OriginID
}

// Open implements [follow.Protocol]. It repeats the player's request.
func (v *viewer) Open(ctx context.Context, origin lb.Origin, u follow.Upstream) (follow.Conn, error) {
	var opaque bool
	v.locked(func() { opaque = v.current != nil && v.current.isOpaque() })
	if opaque {
		return nil, errOpaque
	}

	response, err := openStream(ctx, v.server.Client, follow.At(v.session, origin), http1.Repeat(v.request), wanted{})
	if err != nil {
		return nil, err
	}
	defer response.Close()
	if !isEndless(response) {
		return nil, refusalIn(response)
	}
	l := &leg{viewer: v, origin: origin.ID, upstream: u, ahead: bytes.Clone(response.Buffered())}
	l.begin(v, response)
	l.attach(response.Detach())
	return l, nil
}

// End implements [follow.Protocol].
func (v *viewer) End(err error) {
	v.locked(func() {
		noOrigin, searched := errors.AsType[failover.NoOriginError](err)
		switch {
		case searched:
			v.finish(fmt.Errorf("%w, and then: %w", http1.OriginFailure(noOrigin.Cause), noOrigin.Err), nil)
		case v.ending != nil:
			v.finish(v.ending.reason, v.ending.last)
		default:
			v.finish(err, nil)
		}
	})
}

// KeepWaiting implements [follow.Waiter]. An HTTP body cannot say that its publisher is away, so
// only a viewer whose media has just returned stays.
func (v *viewer) KeepWaiting() (keep bool) {
	v.locked(func() { keep = v.ending == nil })
	return keep
}

// begin prepares for the body of a response.
func (l *leg) begin(v *viewer, response *http1.Response) {
	l.chunked = response.Chunked
	l.splitAs(v.ext)

	if v.isRemuxed {
		l.remux = new(remux.Body)
	}
}

// attach hands the connection to the engine, which does not read it yet.
func (l *leg) attach(conn net.Conn) {
	v := l.viewer
	l.socket = v.server.Engine.Attach(conn, relay.SocketConfig{
		OnRead:  func(b []byte) { v.locked(func() { l.receive(b) }) },
		OnError: func(end relay.End) { v.locked(func() { l.fail(end.Err) }) },
	})
}

// Prepare implements [follow.Conn].
func (l *leg) Prepare() {
	v := l.viewer
	v.locked(func() {
		if !v.out.started { // the player still needs the whole start of a body
			l.upstream.Ready(0)
			return
		}
		v.next = l
		l.socket.SetReading(true)
		l.readAhead()
	})
}

// Switch implements [follow.Conn].
func (l *leg) Switch() {
	v := l.viewer
	v.locked(func() {
		if l.closed {
			return
		}
		if v.current != nil {
			v.current.leave(proxy.ErrMoved)
		}
		if v.ended {
			return
		}

		if v.ending != nil && v.ending.closedBy == l.origin { // the publisher is back, and repeats no frame
			v.out.timeline.Forget()
		}

		v.current = l
		v.next = nil
		v.throttle()
		v.afterOutput(v.out.switchTo(&l.body, &l.lead))
		l.readAhead()
	})
}

// Close implements [follow.Conn].
func (l *leg) Close() {
	l.viewer.locked(func() { l.leave(proxy.ErrOriginLost) })
	l.socket.Close() // also after the viewer has ended
}

func (l *leg) readAhead() {
	ahead := l.ahead
	l.ahead = nil
	if len(ahead) > 0 {
		l.receive(ahead)
	}
}

func (l *leg) receive(b []byte) {
	v := l.viewer
	switch l {
	case v.current:
		v.afterOutput(v.out.forward(&l.body, b))
	case v.next:
		l.preview(b)
	}
}

// preview reads the lead, and then waits for the current leg to get that far.
func (l *leg) preview(b []byte) {
	out := &l.viewer.out
	if err := out.preview(&l.body, &l.lead, b); err != nil {
		l.fail(err)
		return
	}
	if !l.lead.Complete() {
		return
	}
	l.socket.SetReading(false)
	if out.timeline.Reached() {
		l.upstream.Ready(0)
	} else {
		l.upstream.Ready(failover.MeetingWait)
	}
}

// isOpaque reports whether the player has got bytes that no other body can continue.
func (l *leg) isOpaque() bool { return l.splitter == nil }

// fail handles a body that has ended.
func (l *leg) fail(cause error) {
	if l.closed {
		return
	}
	l.leave(cause)
	switch {
	case errors.Is(cause, errTracks):
		cause = lb.ErrNotFound // not all of the stream is there yet
	case errors.Is(cause, io.EOF) && !errors.Is(cause, errLastChunk):
		cause = errLost
	}
	l.upstream.Ended(cause)
}

// leave closes the leg. If the player's media stops with it, the viewer notes how to end.
func (l *leg) leave(cause error) {
	v := l.viewer
	if l == v.current && v.ending == nil {
		v.ending = l.endingAfter(cause)
		if errors.Is(cause, io.EOF) {
			v.ending.closedBy = l.origin
		}
	}
	cannotGoOn := l == v.current && l.isOpaque()
	l.close()
	if cannotGoOn {
		v.finish(v.ending.reason, v.ending.last)
	}
}

func (l *leg) close() {
	l.closed = true
	l.buffer = nil
	l.socket.Close()
	switch v := l.viewer; l {
	case v.current:
		v.current = nil
	case v.next:
		v.next = nil
	}
}

// ending is how a session ends if no other body follows.
type ending struct {
	reason   error
	last     []byte      // what the player gets then
	closedBy lb.OriginID // empty unless the origin itself has ended the body
}

func (l *leg) endingAfter(cause error) *ending {
	out := &l.viewer.out
	isComplete := errors.Is(cause, errLastChunk) || (errors.Is(cause, io.EOF) && !l.chunked)
	switch {
	case errors.Is(cause, proxy.ErrOriginLost), errors.Is(cause, proxy.ErrMoved):
		return &ending{reason: cause}
	case !isComplete:
		return &ending{reason: http1.OriginFailure(cause)}
	}
	var last []byte
	mayBeWhole := l.chunked || !out.flowing
	if !out.spliced && mayBeWhole {
		last = bytes.Clone(out.framed(l.held())) // such as a PES packet without a length
	}
	return &ending{last: append(last, out.trailer()...)}
}
