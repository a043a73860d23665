package rpc

import (
	"bufio"
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"srsx/cluster/internal/async"
	"srsx/cluster/transport/port"
)

const (
	// maxOpen bounds the requests in flight between two peers in each direction, in bytes. Each
	// request counts at least minCost, which allows 4096.
	maxOpen = 64 << 20
	minCost = 16 << 10

	maxBatch  = 256 << 10 // bytes in one write; a larger frame is sent alone
	maxBuffer = 1 << 20   // largest write buffer that is reused

	keepaliveInterval = time.Second
	idleTimeout       = 4 * keepaliveInterval
	// unusedTimeout closes a connection without calls. One question to all peers opens a connection to each, and
	// their keepalives would grow with the square of the cluster. It is no common polling interval, so
	// that a request rarely crosses the close.
	unusedTimeout = 97 * time.Second
)

func cost(payload []byte) int64 { return max(int64(len(payload)), minCost) }

// muxConn multiplexes the calls on one connection to a peer. It has one reader and one writer
// goroutine. Callers and handlers queue frames for the writer.
type muxConn struct {
	conn net.Conn
	peer port.Peer

	open *semaphore.Weighted // cost of our requests in flight
	load load                // cost of the peer's requests in flight
	wake chan struct{}       // signals a non-empty queue
	done chan struct{}       // closed by end
	work sync.WaitGroup      // the writer, and handlers

	mu      sync.Mutex
	queue   []outgoing // guarded by mu, as all below
	calls   map[uint32]*call
	lastID  uint32
	serving map[uint32]context.CancelFunc // running handlers, by request id
	used    time.Time                     // when a call of either side last began or ended
	ended   error
}

// outgoing is a frame that waits for the writer.
type outgoing struct {
	id            uint32
	typ           byte
	head, payload []byte
	call          *call // set for a request
	weight        int64 // set for a reply: the cost of its request
}

// call is an outgoing request.
type call struct {
	answer    chan answer // capacity 1
	sent      bool        // may have reached the peer; guarded by muxConn.mu
	abandoned bool        // guarded by muxConn.mu
}

type answer struct {
	reply []byte
	err   error
}

func newMuxConn(conn net.Conn, peer port.Peer, ofPeer *atomic.Int64) *muxConn {
	return &muxConn{
		conn: conn, peer: peer,
		load:    load{ofPeer: ofPeer},
		open:    semaphore.NewWeighted(maxOpen),
		wake:    make(chan struct{}, 1),
		done:    make(chan struct{}),
		calls:   make(map[uint32]*call),
		serving: make(map[uint32]context.CancelFunc),
		used:    time.Now(),
	}
}

// run serves the connection until it ends, waits for its handlers and returns the cause.
func (m *muxConn) run(ctx context.Context, handler func(kind byte) Handler) error {
	ctx, cancel := context.WithCancel(ctx)
	defer m.load.clear()
	defer m.work.Wait()
	defer cancel()
	defer context.AfterFunc(ctx, func() { m.end(context.Cause(ctx)) })()
	m.work.Go(func() { m.end(m.write()) })
	m.end(m.read(ctx, handler))
	return m.cause()
}

// end closes the connection and fails all calls. The first cause wins.
func (m *muxConn) end(cause error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.ended != nil {
		return
	}
	m.ended = cause
	close(m.done)
	_ = m.conn.Close()
	for id, c := range m.calls {
		failed := endedBy(cause)
		if c.sent {
			failed = unknownOutcome(failed)
		} else {
			failed = notExecuted(failed)
		}
		m.finish(id, answer{err: failed})
	}
}

func (m *muxConn) cause() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.ended
}

// alive does not take m.mu, which end holds while it closes the connection.
func (m *muxConn) alive() bool {
	select {
	case <-m.done:
		return false
	default:
		return true
	}
}

func (m *muxConn) call(ctx context.Context, r request) ([]byte, error) {
	if err := m.open.Acquire(ctx, cost(r.payload)); err != nil {
		return nil, notExecuted(context.Cause(ctx))
	}
	defer m.open.Release(cost(r.payload))
	if deadline, ok := ctx.Deadline(); ok {
		r.timeout = max(time.Until(deadline), time.Millisecond)
	}
	c := &call{answer: make(chan answer, 1)}
	id, err := m.enqueue(c, r)
	if err != nil {
		return nil, notExecuted(err)
	}
	select {
	case a := <-c.answer:
		return a.reply, a.err
	case <-ctx.Done():
		return m.abandon(ctx, id, c)
	}
}

func (m *muxConn) enqueue(c *call, r request) (uint32, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.ended != nil {
		return 0, endedBy(m.ended)
	}
	for m.lastID++; m.calls[m.lastID] != nil; m.lastID++ { // after a wrap-around, skip ids in use
	}
	m.calls[m.lastID] = c
	m.push(outgoing{id: m.lastID, typ: typeRequest, head: r.head(), payload: r.payload, call: c})
	return m.lastID, nil
}

// abandon cancels a call, unless its reply has just arrived.
func (m *muxConn) abandon(ctx context.Context, id uint32, c *call) ([]byte, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	select {
	case a := <-c.answer:
		return a.reply, a.err
	default:
	}
	delete(m.calls, id)
	c.abandoned = true
	if !c.sent {
		return nil, notExecuted(context.Cause(ctx))
	}
	m.push(outgoing{id: id, typ: typeCancel})
	return nil, unknownOutcome(context.Cause(ctx))
}

// finish completes a call that is still open. The caller holds m.mu.
func (m *muxConn) finish(id uint32, a answer) {
	if c := m.calls[id]; c != nil {
		delete(m.calls, id)
		m.used = time.Now()
		c.answer <- a
	}
}

// push queues a frame. The caller holds m.mu.
func (m *muxConn) push(o outgoing) {
	if o.typ != typeKeepalive {
		m.used = time.Now()
	}
	m.queue = append(m.queue, o)
	async.TrySend(m.wake, struct{}{})
}

// read dispatches frames until an error or timeout. It never waits for a handler or the writer, so
// keepalives and cancellations always get through.
func (m *muxConn) read(ctx context.Context, handler func(kind byte) Handler) error {
	r := bufio.NewReaderSize(idleReader{m.conn}, readStep)
	for {
		f, err := readFrame(r)
		if err != nil {
			return err
		}
		switch f.typ {
		case typeRequest:
			var req request
			req, err = parseRequest(f.body)
			if err == nil {
				err = m.serve(ctx, f.id, req, handler(req.kind))
			}
		case typeReply:
			m.deliver(f.id, answer{reply: f.body})
		case typeFailure:
			var failure *CallError
			failure, err = parseFailure(f.body)
			if err == nil {
				m.deliver(f.id, answer{err: failure})
			}
		case typeCancel:
			m.cancelHandler(f.id)
		}
		if err != nil {
			return err
		}
	}
}

func (m *muxConn) deliver(id uint32, a answer) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.finish(id, a)
}

// idleReader fails a read after idleTimeout without data.
type idleReader struct{ conn net.Conn }

func (i idleReader) Read(b []byte) (int, error) {
	if err := i.conn.SetReadDeadline(time.Now().Add(idleTimeout)); err != nil {
		return 0, err
	}
	return i.conn.Read(b)
}
