package rpc

import (
	"bufio"
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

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
	// unusedTimeout closes a link without calls. One question to all peers opens a link to each, and
	// their keepalives would grow with the square of the cluster. It is no common polling interval, so
	// that a request rarely crosses the close.
	unusedTimeout = 97 * time.Second
)

func cost(payload []byte) int64 { return max(int64(len(payload)), minCost) }

// link is one connection to a peer, with one reader and one writer goroutine. Callers and handlers
// queue frames for the writer.
type link struct {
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
	sent      bool        // may have reached the peer; guarded by link.mu
	abandoned bool        // guarded by link.mu
}

type answer struct {
	reply []byte
	err   error
}

func newLink(conn net.Conn, peer port.Peer, ofPeer *atomic.Int64) *link {
	return &link{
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

// run serves the link until it ends, waits for its handlers and returns the cause.
func (l *link) run(ctx context.Context, handler func(kind byte) Handler) error {
	ctx, cancel := context.WithCancel(ctx)
	defer l.load.clear()
	defer l.work.Wait()
	defer cancel()
	defer context.AfterFunc(ctx, func() { l.end(context.Cause(ctx)) })()
	l.work.Go(func() { l.end(l.write()) })
	l.end(l.read(ctx, handler))
	return l.cause()
}

// end closes the link and fails all calls. The first cause wins.
func (l *link) end(cause error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ended != nil {
		return
	}
	l.ended = cause
	close(l.done)
	_ = l.conn.Close()
	for id, c := range l.calls {
		failed := endedBy(cause)
		if c.sent {
			failed = unknownOutcome(failed)
		} else {
			failed = notExecuted(failed)
		}
		l.finish(id, answer{err: failed})
	}
}

func (l *link) cause() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.ended
}

// alive does not take l.mu, which end holds while it closes the connection.
func (l *link) alive() bool {
	select {
	case <-l.done:
		return false
	default:
		return true
	}
}

func (l *link) call(ctx context.Context, r request) ([]byte, error) {
	if err := l.open.Acquire(ctx, cost(r.payload)); err != nil {
		return nil, notExecuted(context.Cause(ctx))
	}
	defer l.open.Release(cost(r.payload))
	if deadline, ok := ctx.Deadline(); ok {
		r.timeout = max(time.Until(deadline), time.Millisecond)
	}
	c := &call{answer: make(chan answer, 1)}
	id, err := l.enqueue(c, r)
	if err != nil {
		return nil, notExecuted(err)
	}
	select {
	case a := <-c.answer:
		return a.reply, a.err
	case <-ctx.Done():
		return l.abandon(ctx, id, c)
	}
}

func (l *link) enqueue(c *call, r request) (uint32, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ended != nil {
		return 0, endedBy(l.ended)
	}
	for l.lastID++; l.calls[l.lastID] != nil; l.lastID++ { // after a wrap-around, skip ids in use
	}
	l.calls[l.lastID] = c
	l.push(outgoing{id: l.lastID, typ: typeRequest, head: r.head(), payload: r.payload, call: c})
	return l.lastID, nil
}

// abandon cancels a call, unless its reply has just arrived.
func (l *link) abandon(ctx context.Context, id uint32, c *call) ([]byte, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	select {
	case a := <-c.answer:
		return a.reply, a.err
	default:
	}
	delete(l.calls, id)
	c.abandoned = true
	if !c.sent {
		return nil, notExecuted(context.Cause(ctx))
	}
	l.push(outgoing{id: id, typ: typeCancel})
	return nil, unknownOutcome(context.Cause(ctx))
}

// finish completes a call that is still open. The caller holds l.mu.
func (l *link) finish(id uint32, a answer) {
	if c := l.calls[id]; c != nil {
		delete(l.calls, id)
		l.used = time.Now()
		c.answer <- a
	}
}

// push queues a frame. The caller holds l.mu.
func (l *link) push(o outgoing) {
	if o.typ != typeKeepalive {
		l.used = time.Now()
	}
	l.queue = append(l.queue, o)
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// read dispatches frames until an error or timeout. It never waits for a handler or the writer, so
// keepalives and cancellations always get through.
func (l *link) read(ctx context.Context, handler func(kind byte) Handler) error {
	r := bufio.NewReaderSize(idleReader{l.conn}, readStep)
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
				err = l.serve(ctx, f.id, req, handler(req.kind))
			}
		case typeReply:
			l.deliver(f.id, answer{reply: f.body})
		case typeFailure:
			var failure *CallError
			failure, err = parseFailure(f.body)
			if err == nil {
				l.deliver(f.id, answer{err: failure})
			}
		case typeCancel:
			l.cancelHandler(f.id)
		}
		if err != nil {
			return err
		}
	}
}

func (l *link) deliver(id uint32, a answer) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.finish(id, a)
}

// idleReader fails a read after idleTimeout without data.
type idleReader struct{ conn net.Conn }

func (i idleReader) Read(b []byte) (int, error) {
	if err := i.conn.SetReadDeadline(time.Now().Add(idleTimeout)); err != nil {
		return 0, err
	}
	return i.conn.Read(b)
}
