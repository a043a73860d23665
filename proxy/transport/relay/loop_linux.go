package relay

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"srsx/proxy/panics"
	"srsx/proxy/transport/netloop"
)

const (
	readSize = 256 << 10 // bytes
	bulkRead = 64 << 10  // bytes; after such a read more is coming, and the tick would cap throughput
)

// The relays of a loop share one read buffer.
type (
	loop      = netloop.Loop[[]byte]
	loopGroup = netloop.Group[[]byte]
)

func newLoopGroup(tick time.Duration) *loopGroup {
	return &loopGroup{
		NewState:   func() []byte { return make([]byte, readSize) },
		Size:       func(int) int { return 1 }, // more start on overload
		Tick:       tick,
		SweepEvery: 200 * time.Millisecond,
		Move:       move,
	}
}

// loopRelay is a relay that runs on an event loop.
type loopRelay struct {
	mu    sync.Mutex // guards the relay and its endpoints
	loop  *loop
	now   time.Time // of the current turn
	ended func(End) // nil once the relay has ended
	sides [2]endpoint

	halfClosed *endpoint // has sent EOF while the other side may continue
	closeAt    time.Time // deadline of the other side
}

// endpoint is one connection of a loopRelay, and its [netloop.Handler].
type endpoint struct {
	Side // without Conn and Buffered

	relay *loopRelay
	index int // Client or Origin
	conn  netloop.Conn

	held      []byte // read from this side and held back by its filter
	readErr   error  // why reading has stopped
	lastRead  time.Time
	unsent    []byte // waits until this side is writable
	lastWrite time.Time
}

// joinOnLoop returns nil if a loop cannot serve the connections.
func joinOnLoop(loops *loopGroup, sides [2]Side, ended func(End)) Relay {
	l, conns := loops.Adopt(sides[Client].Conn, sides[Origin].Conn)
	if l == nil {
		return nil
	}
	r := &loopRelay{loop: l, now: time.Now(), ended: ended}
	r.mu.Lock()
	defer r.mu.Unlock()
	for i, side := range sides {
		side.Conn = nil
		side.Buffered = nil
		r.sides[i] = endpoint{Side: side, relay: r, index: i, conn: conns[i], held: sides[i].Buffered, lastRead: r.now}
		l.Register(conns[i].FD(), &r.sides[i])
	}
	r.forwardBuffered(sides)
	r.update()
	return r
}

func (r *loopRelay) forwardBuffered(sides [2]Side) {
	defer panics.Recover(func(reason error) { r.finish(End{Err: reason}) })
	for i, side := range sides {
		r.sides[i].held = nil
		if len(side.Buffered) > 0 && r.ended != nil {
			r.sides[i].forward(side.Buffered)
		}
	}
}

// move moves a relay, with both its endpoints, to another loop.
func move(h netloop.Handler, to *loop) bool {
	if s, ok := h.(*loopSocket); ok {
		return s.move(to)
	}
	r := h.(*endpoint).relay //nolint:errcheck // the group has no other handlers
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ended == nil || r.loop == to {
		return false
	}
	for i := range r.sides {
		e := &r.sides[i]
		r.loop.Remove(&e.conn)
		to.Register(e.conn.FD(), e)
	}
	r.loop = to
	r.update()
	return true
}

func (e *endpoint) other() *endpoint { return &e.relay.sides[1-e.index] }

func (e *endpoint) Ready(events uint32, now time.Time) {
	r := e.relay
	r.mu.Lock()
	defer r.mu.Unlock()
	r.now = now
	// Errors and hang-ups count as both writable and readable.
	if r.ended != nil && len(e.unsent) > 0 && events&^unix.EPOLLIN != 0 {
		e.flush()
	}
	if r.ended != nil && e.conn.Readable(events) {
		e.read()
	}
	r.update()
}

// read reads only once: other relays are waiting, and a second read rarely finds data.
func (e *endpoint) read() {
	r := e.relay
	buf := e.relay.loop.State
	room := len(e.held) // for the held bytes, in front of the new ones
	if room > readSize/2 {
		room = 0
	}
	switch n, err := e.conn.Read(buf[room:]); {
	case n > 0:
		if n >= bulkRead {
			r.loop.SkipTick()
		}
		e.lastRead = r.now
		if room == len(e.held) && room <= n { // copy the shorter part
			copy(buf, e.held)
			e.forward(buf[:room+n])
		} else {
			e.held = append(e.held, buf[room:room+n]...)
			e.forward(e.held)
		}
	case errors.Is(err, io.EOF):
		e.readErr = err
	case err != nil:
		r.finish(End{Side: e.index, Err: err})
	}
}

// forward filters bytes from e and writes them to the other side.
func (e *endpoint) forward(b []byte) {
	var pass int
	pass, e.readErr = e.filter(b)
	to := e.other()
	n, err := to.conn.Write(b[:pass])
	if n < pass {
		to.unsent = bytes.Clone(b[n:pass])
		to.lastWrite = e.relay.now
	}
	e.held = append(e.held[:0], b[pass:]...)
	if len(e.held) == 0 { // b may be e.held
		e.held = nil
	}
	to.checkWrite(err)
}

func (e *endpoint) flush() {
	n, err := e.conn.Write(e.unsent)
	e.checkWrite(err)
	if n > 0 {
		e.unsent = e.unsent[n:]
		e.lastWrite = e.relay.now
	}
	if len(e.unsent) == 0 {
		e.unsent = nil
		e.other().lastRead = e.relay.now // reading was paused, so restart its timeout
	}
}

func (e *endpoint) checkWrite(err error) {
	if err != nil {
		e.relay.finish(End{Side: e.index, Writing: true, Err: err})
	}
}

// update advances the relay's state after reads and writes.
func (r *loopRelay) update() {
	for i := range r.sides {
		if e := &r.sides[i]; r.ended != nil && e.readErr != nil && len(e.other().unsent) == 0 {
			r.closeSide(e)
		}
	}
	for i := range r.sides {
		if r.ended != nil {
			r.sides[i].watch()
		}
	}
}

// closeSide half-closes or ends the relay, once e's last byte is delivered.
func (r *loopRelay) closeSide(e *endpoint) {
	switch other := e.other(); {
	case !errors.Is(e.readErr, io.EOF) || e.HalfCloseTimeout == 0 || (other.readErr != nil && len(e.unsent) == 0):
		r.finish(End{Side: e.index, Err: e.readErr})
	case r.halfClosed == nil:
		r.halfClosed, r.closeAt = e, r.now.Add(e.HalfCloseTimeout)
		other.conn.CloseWrite()
	}
}

// watch applies back-pressure: a side is not read while its earlier bytes are unsent.
func (e *endpoint) watch() {
	var events uint32
	if e.readErr == nil && len(e.other().unsent) == 0 {
		events |= unix.EPOLLIN
	}
	if len(e.unsent) > 0 {
		events |= unix.EPOLLOUT
	}
	if err := e.relay.loop.WatchConn(&e.conn, events); err != nil {
		e.relay.finish(End{Side: e.index, Err: err})
	}
}

func (e *endpoint) Sweep(now time.Time) {
	r := e.relay
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case len(e.unsent) > 0 && now.Sub(e.lastWrite) > e.WriteTimeout:
		if other := e.other(); len(other.unsent) > 0 && other.lastWrite.Before(e.lastWrite) {
			e = other // blame the side that stalled first
		}
		r.finish(End{Side: e.index, Writing: true, Err: os.ErrDeadlineExceeded})
	case e.ReadTimeout > 0 && e.conn.Watches(unix.EPOLLIN) && now.Sub(e.lastRead) > e.ReadTimeout,
		r.halfClosed != nil && now.After(r.closeAt):
		r.finish(End{Side: e.index, Err: os.ErrDeadlineExceeded})
	}
}

func (e *endpoint) Abort(reason error) { e.relay.Stop(reason) }

func (r *loopRelay) Stop(reason error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.halfClosed = nil
	r.finish(End{Err: reason})
}

func (r *loopRelay) Pause(reason error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.halfClosed == nil && r.sides[Client].readErr == nil { // otherwise it is about to end
		r.finish(End{Err: cmp.Or(r.sides[Origin].readErr, reason), Side: Origin})
	}
}

// finish ends the relay. After a half-close the reason is always that EOF.
func (r *loopRelay) finish(end End) {
	ended := r.ended
	if ended == nil {
		return
	}
	r.ended = nil
	if r.halfClosed != nil {
		end = End{Side: r.halfClosed.index, Err: io.EOF}
	}
	for i := range r.sides {
		e := &r.sides[i]
		r.loop.Remove(&e.conn)
		end.leftovers[i] = leftover{held: e.held, unsent: e.unsent, take: e.conn.Take}
	}
	go func() {
		defer r.loop.Release()
		ended(end)
		for i := range r.sides {
			if conn := &r.sides[i].conn; end.isReset() {
				conn.Reset()
			} else {
				conn.Close()
			}
		}
	}()
}
