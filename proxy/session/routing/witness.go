package routing

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"time"
)

const (
	handshakeSize = 1536 // RTMP 1.0 section 5.2
	// A PingRequest in one chunk, and the body of its PingResponse (section 7.1.7).
	pingRequest  = "\x02\x00\x00\x00\x00\x00\x06\x04\x00\x00\x00\x00" + "\x00\x06srsx"
	pingResponse = "\x00\x07srsx"
	// A Window Acknowledgement Size of one byte, which asks for an Acknowledgement (section 5.4.4).
	ackRequest = "\x02\x00\x00\x00\x00\x00\x04\x05\x00\x00\x00\x00" + "\x00\x00\x00\x01"
	ackTimeout = 200 * time.Millisecond
	maxUnacked = 3 // requests, after which an origin that has never answered one gets only pings
)

var errWitnessClosed = errors.New("origin closed the health check's connection")

// witness is an idle RTMP connection to an origin. It ends with the origin's process, so it shows
// even a restart that no probe is quick enough to see.
type witness struct {
	conn    net.Conn
	opened  time.Time
	answers atomic.Bool // the origin answers pings before connect, as SRS and nginx-rtmp do
	heard   chan struct{}
	closed  chan struct{}
	// How the origin has answered ackRequest. Used by ping only.
	acked   bool
	unacked int
}

// newWitness does the handshake and sends a first ping. It closes conn on failure.
func newWitness(ctx context.Context, conn net.Conn) (*witness, error) {
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })()
	buf := make([]byte, 1+2*handshakeSize)
	buf[0] = 3 // C0: the version
	_, err := conn.Write(buf[:1+handshakeSize])
	if err == nil {
		_, err = io.ReadFull(conn, buf)
	}
	if err != nil {
		_ = conn.Close()
		return nil, fmt.Errorf("RTMP handshake: %w", err)
	}
	w := &witness{conn: conn, opened: time.Now(), heard: make(chan struct{}, 1), closed: make(chan struct{})}
	go w.read()
	_, _ = conn.Write(append(buf[1:1+handshakeSize], pingRequest...)) // C2 echoes S1; read sees a failure
	return w, nil
}

func (w *witness) read() {
	defer close(w.closed)
	buf := make([]byte, 256)
	for kept := 0; ; {
		n, err := w.conn.Read(buf[kept:])
		if err != nil {
			return
		}
		n += kept
		select {
		case w.heard <- struct{}{}:
		default:
		}
		if bytes.Contains(buf[:n], []byte(pingResponse)) {
			w.answers.Store(true)
		}
		kept = copy(buf, buf[max(0, n-len(pingResponse)+1):n])
	}
}

// ping waits for a sign of life. It asks for an acknowledgement first, because SRS logs each ping.
// After an error the witness must be closed.
func (w *witness) ping(ctx context.Context) error {
	select {
	case <-w.heard: // of an earlier request
	default:
	}
	var delay time.Duration
	if w.acked || w.unacked < maxUnacked {
		_, _ = io.WriteString(w.conn, ackRequest) // read sees a failure
		delay = ackTimeout
	}
	fallback := time.AfterFunc(delay, func() { _, _ = io.WriteString(w.conn, pingRequest) })
	defer fallback.Stop()
	select {
	case <-w.heard:
		if fallback.Stop() {
			w.acked = true
		} else {
			w.unacked++
		}
		return nil
	case <-w.closed:
		return errWitnessClosed
	case <-ctx.Done():
		return fmt.Errorf("RTMP ping: %w", ctx.Err())
	}
}
