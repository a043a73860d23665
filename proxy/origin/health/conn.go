package health

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"time"

	"srsx/lb/jobs"
	"srsx/proxy/transport/rtmpwire"
)

const (
	// A PingRequest in one chunk, and the body of its PingResponse (RTMP 1.0 section 7.1.7).
	pingRequest  = "\x02\x00\x00\x00\x00\x00\x06\x04\x00\x00\x00\x00" + "\x00\x06srsx"
	pingResponse = "\x00\x07srsx"
	// A Window Acknowledgement Size of one byte, which asks for an Acknowledgement (section 5.4.4).
	ackRequest = "\x02\x00\x00\x00\x00\x00\x04\x05\x00\x00\x00\x00" + "\x00\x00\x00\x01"
	ackTimeout = 200 * time.Millisecond
	maxUnacked = 3 // requests, after which an origin that has never answered one gets only pings
)

var errConnClosed = errors.New("origin closed the health check's connection")

// healthConn is an idle RTMP connection to an origin. It ends with the origin's process, so it shows
// even a restart that no probe is quick enough to see.
type healthConn struct {
	conn    net.Conn
	opened  time.Time
	answers atomic.Bool // the origin answers pings before connect, as SRS and nginx-rtmp do
	heard   chan struct{}
	closed  chan struct{}
	// How the origin has answered ackRequest. Used by ping only.
	acked   bool
	unacked int
}

// newHealthConn does the handshake and sends a first ping. It closes conn on failure.
func newHealthConn(ctx context.Context, conn net.Conn) (*healthConn, error) {
	stop := interruptAtEnd(ctx, conn)
	defer stop()
	err := rtmpwire.Connect(conn)
	if err != nil {
		_ = conn.Close()
		return nil, fmt.Errorf("RTMP handshake: %w", err)
	}
	c := &healthConn{conn: conn, opened: time.Now(), heard: make(chan struct{}, 1), closed: make(chan struct{})}
	go c.read()
	_, _ = io.WriteString(conn, pingRequest) // read sees a failure
	return c, nil
}

func (c *healthConn) read() {
	defer close(c.closed)
	buf := make([]byte, 256)
	for kept := 0; ; {
		n, err := c.conn.Read(buf[kept:])
		if err != nil {
			return
		}
		n += kept
		jobs.Signal(c.heard)
		if bytes.Contains(buf[:n], []byte(pingResponse)) {
			c.answers.Store(true)
		}
		kept = copy(buf, buf[max(0, n-len(pingResponse)+1):n])
	}
}

// ping waits for a sign of life. It asks for an acknowledgement first, because SRS logs each ping.
// After an error the connection must be closed.
func (c *healthConn) ping(ctx context.Context) error {
	select {
	case <-c.heard: // of an earlier request
	default:
	}
	var delay time.Duration
	if c.acked || c.unacked < maxUnacked {
		_, _ = io.WriteString(c.conn, ackRequest) // read sees a failure
		delay = ackTimeout
	}
	fallback := time.AfterFunc(delay, func() { _, _ = io.WriteString(c.conn, pingRequest) })
	defer fallback.Stop()
	select {
	case <-c.heard:
		beforePing := fallback.Stop()
		if beforePing {
			c.acked = true
		} else {
			c.unacked++
		}
		return nil
	case <-c.closed:
		return errConnClosed
	case <-ctx.Done():
		return fmt.Errorf("RTMP ping: %w", ctx.Err())
	}
}
