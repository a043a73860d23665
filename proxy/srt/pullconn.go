package srt

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"time"

	"srsx/proxy"
	"srsx/proxy/meter"
	"srsx/proxy/panics"
	"srsx/proxy/srt/wire"
	"srsx/proxy/transport/datagram"
)

const defaultMTU = 1500 // bytes, as in libsrt

// repairTime returns how long a pull waits for a lost packet: a second for a short outage, and then six
// attempts. At 3 % loss in each direction, all six fail for one packet in 800 million.
func repairTime(roundTrip time.Duration) time.Duration {
	return min(time.Second+6*roundTrip, maxRepairTime)
}

// pullConn is the SRT connection of an edge's pull. It only receives, in live mode and without encryption.
//
// gosrt's caller does not suit a long line. It never repeats a handshake, its socket's buffer is smaller
// than a key frame, and its latency is fixed before the round trip is known.
type pullConn struct {
	socket  *datagram.Socket
	started time.Time
	results stepResults
	end     context.CancelCauseFunc
	closed  chan struct{}

	mu        sync.Mutex // guards the rest
	changed   sync.Cond  // there may be something to read
	buffer    receiveBuffer
	err       error  // why it has ended
	originID  uint32 // 0 during the handshake
	heardAt   time.Time
	roundTrip time.Duration
	ackTimer  ackTimer
	acks      uint32 // sent so far
	lastAck   wire.Acknowledgement
	lastAckAt time.Time
}

// dialPull connects to a listener. The connection ends with ctx. The error is a [rejectedError] if the
// listener refuses, and [proxy.ErrUnreachable] if it does not answer. replyTimeout is for its first reply.
func dialPull(ctx context.Context, permit *proxy.Permit, addr netip.AddrPort, streamID string, replyTimeout time.Duration) (*pullConn, error) {
	permit.Require()

	hello := wire.Handshake{
		SocketID: newSocketID(), FirstPacket: uint32(rand.Int32()),
		MTU: defaultMTU, Window: receiveWindow, PeerIP: wire.EncodeIP(addr.Addr()),
	}
	conclusion, err := wire.WithStreamID(hello.LiveConclusion(maxRepairTime), streamID)
	if err != nil {
		return nil, err
	}

	lifetime, end := context.WithCancelCause(ctx)
	c := &pullConn{
		started: time.Now(), results: newStepResults(), end: end, closed: make(chan struct{}),
		buffer: receiveBuffer{first: hello.FirstPacket},
	}
	c.changed.L = &c.mu

	c.socket, err = datagram.Dial(addr, c.refused)
	if err != nil {
		end(err)
		return nil, fmt.Errorf("%w: %w", proxy.ErrUnreachable, err)
	}

	err = c.handshake(ctx, hello, conclusion, replyTimeout)
	if err != nil {
		c.release(err)
		return nil, err
	}

	go func() { c.release(panics.Call(func() error { return c.run(lifetime) })) }()
	return c, nil
}

func (c *pullConn) handshake(ctx context.Context, hello wire.Handshake, conclusion []byte, replyTimeout time.Duration) error {
	if err := c.socket.Start(c.packet); err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()

	return call{
		induction: hello.InductionRequest(), send: c.send, results: c.results, timeout: replyTimeout,
		conclusion: func(cookie uint32) []byte {
			wire.SetCookie(conclusion, cookie)
			wire.SetTimestamp(conclusion, c.timestamp())
			return conclusion
		},
	}.run(ctx)
}

// Read returns the payloads in order. What has arrived can still be read after the end.
func (c *pullConn) Read(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	for {
		if n := c.buffer.read(p); n > 0 || len(p) == 0 {
			return n, nil
		}
		if c.err != nil {
			return 0, c.err
		}
		c.changed.Wait()
	}
}

// Link implements edge.LinkFeed.
func (c *pullConn) Link() meter.Link {
	c.mu.Lock()
	defer c.mu.Unlock()

	return meter.Link{Datagrams: true, RoundTrip: c.roundTrip, Packets: c.buffer.packets, Lost: c.buffer.lost}
}

// Close returns when the origin has been told. It never fails, and may be called twice.
func (c *pullConn) Close() error {
	c.end(net.ErrClosed)
	<-c.closed
	return nil
}

func (c *pullConn) release(reason error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.originID != 0 {
		c.send(wire.AppendShutdown(nil, c.originID))
	}
	_ = c.socket.Close()

	c.end(reason)
	c.err = reason
	c.changed.Signal()
	close(c.closed)
}

// refused handles an ICMP port unreachable. A send may call it, so it takes no lock.
func (c *pullConn) refused(err error) {
	c.results.deliver(stepResult{err: fmt.Errorf("%w: %w", proxy.ErrUnreachable, err)})
	c.end(errOriginGone)
}

// send is best effort: SRT recovers from loss.
func (c *pullConn) send(p []byte) { _ = c.socket.Send(p, datagram.Path{}) }

func (c *pullConn) timestamp() uint32 { return wire.Micros(time.Since(c.started)) }

func (c *pullConn) packet(p []byte, _ datagram.Path, _ *datagram.Sender) {
	defer panics.Recover(c.end)
	if len(p) < wire.HeaderSize || len(p) > defaultMTU {
		return
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.heardAt = time.Now()

	switch {
	case !wire.IsControl(p):
		c.buffer.add(wire.Sequence(p), p[wire.HeaderSize:], c.heardAt)
	case wire.IsA(p, wire.ControlHandshake) && c.originID == 0:
		c.handleReply(p)
	case wire.IsA(p, wire.ControlAckAck):
		c.ackTimer.stop(wire.AckNumber(p))
	case wire.IsA(p, wire.ControlAck) && wire.AckNumber(p) != 0: // gosrt acknowledges the unused direction too
		c.send(wire.AckAck(c.timestamp(), c.originID, wire.AckNumber(p)))
	case wire.IsA(p, wire.ControlDrop):
		if dropped, ok := wire.ParseDrop(p); ok {
			c.buffer.drop(dropped.First, dropped.Last)
		}
	case wire.IsA(p, wire.ControlShutdown):
		c.end(errOriginEnded)
	}
}

func (c *pullConn) handleReply(p []byte) {
	h, err := wire.ParseHandshake(p)
	if err != nil {
		return
	}

	c.roundTrip = cmp.Or(c.roundTrip, time.Since(c.started))
	result := resultOf(h)
	if result.up {
		c.originID = h.SocketID
	}
	c.results.deliver(result)
}

// run sends feedback until the connection ends, and returns the reason.
func (c *pullConn) run(ctx context.Context) error {
	ticker := time.NewTicker(ackInterval)
	defer ticker.Stop()

	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-ticker.C:
			c.tick(time.Now())
		}
	}
}

func (c *pullConn) tick(now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if now.Sub(c.heardAt) > peerIdleTimeout {
		c.end(errOriginSilent)
		return
	}

	c.roundTrip = cmp.Or(c.ackTimer.take(), c.roundTrip)
	c.buffer.expire(now.Add(-repairTime(c.roundTrip)))
	if missing := c.buffer.request(now, max(c.roundTrip/2, minNakInterval)); len(missing) > 0 {
		c.send(wire.Nak(c.timestamp(), c.originID, missing))
	}
	c.acknowledge(now)

	if c.buffer.readable > 0 { // a wake-up for each packet would cost more
		c.changed.Signal()
	}
}

// acknowledge sends an ACK when the buffer has changed. It repeats the last one as a keepalive, and in case
// that one was lost.
func (c *pullConn) acknowledge(now time.Time) {
	ack := c.buffer.acknowledgement()
	if ack == c.lastAck && now.Sub(c.lastAckAt) < resendInterval {
		return
	}
	c.lastAck = ack
	c.lastAckAt = now

	c.acks++
	c.ackTimer.start(c.acks)
	ack.RoundTrip = c.roundTrip
	c.send(ack.Packet(c.timestamp(), c.originID, c.acks))
}
