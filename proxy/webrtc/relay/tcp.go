package relay

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"srsx/proxy/inet"
	"srsx/proxy/panics"
	"srsx/proxy/transport/datagram"
	"srsx/proxy/transport/listen"
)

const (
	firstCheckTimeout = 10 * time.Second // for a new connection to authenticate
	strayFrames       = 32               // allowed before authentication

	// A connection queues minQueue bytes, or queueTime of media up to maxQueue. More is dropped, as on UDP.
	minQueue  = 256 << 10
	maxQueue  = 4 << 20
	queueTime = time.Second
)

// framedConn carries length-prefixed datagrams over TCP (RFC 4571). Senders never block.
type framedConn struct {
	net.Conn
	reader *bufio.Reader

	mu     sync.Mutex // guards the fields below
	more   sync.Cond  // signals new frames or Close
	frames []byte     // queued
	since  time.Time  // when the first of them came
	closed bool
}

func newFramedConn(conn net.Conn) *framedConn {
	f := &framedConn{Conn: conn, reader: bufio.NewReaderSize(conn, 4096)}
	f.more.L = &f.mu
	return f
}

var errLongFrame = fmt.Errorf("frame of more than %d bytes", maxDatagram)

// read reads one datagram. b must hold maxDatagram bytes.
func (f *framedConn) read(b []byte) (int, error) {
	var head [2]byte
	if _, err := io.ReadFull(f.reader, head[:]); err != nil {
		return 0, err
	}
	n := int(binary.BigEndian.Uint16(head[:]))
	if n > maxDatagram {
		return 0, errLongFrame
	}
	return io.ReadFull(f.reader, b[:n])
}

func (f *framedConn) queue(b []byte) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed || len(b) > maxDatagram || !f.hasRoom(2+len(b)) {
		return
	}

	if len(f.frames) == 0 {
		f.since = time.Now()
	}
	f.frames = binary.BigEndian.AppendUint16(f.frames, uint16(len(b)))
	f.frames = append(f.frames, b...)
	f.more.Signal()
}

func (f *framedConn) hasRoom(size int) bool {
	size += len(f.frames)
	return size <= minQueue || (size <= maxQueue && time.Since(f.since) < queueTime)
}

// startWriter runs writeLoop. stop closes the connection and waits for the loop.
func (f *framedConn) startWriter() (stop func()) {
	var writer sync.WaitGroup
	writer.Go(f.writeLoop)
	return func() {
		_ = f.Close()
		writer.Wait()
	}
}

// writeLoop writes queued frames until the connection closes or a write times out.
func (f *framedConn) writeLoop() {
	var frames []byte
	for {
		frames = f.takeQueued(frames[:0])
		if len(frames) == 0 {
			return
		}
		err := f.SetWriteDeadline(time.Now().Add(listen.WriteTimeout))
		if err == nil {
			_, err = f.Write(frames)
		}
		if err != nil {
			_ = f.Close()
			return
		}
	}
}

// takeQueued waits for frames and swaps them for the spare buffer. It returns nil after Close.
func (f *framedConn) takeQueued(spare []byte) []byte {
	f.mu.Lock()
	defer f.mu.Unlock()
	for len(f.frames) == 0 && !f.closed {
		f.more.Wait()
	}
	if f.closed {
		return nil
	}
	frames := f.frames
	f.frames = spare
	return frames
}

// Close closes the connection and discards queued frames.
func (f *framedConn) Close() error {
	f.mu.Lock()
	f.closed = true
	f.more.Signal()
	f.mu.Unlock()
	return f.Conn.Close()
}

// ServeTCP accepts clients until ln is closed, then waits for them. Ending ctx disconnects them.
func (r *Relay) ServeTCP(ctx context.Context, ln net.Listener) error {
	var clients sync.WaitGroup
	defer clients.Wait()
	for {
		conn, err := ln.Accept()
		if err != nil {
			if errors.Is(err, net.ErrClosed) {
				return nil
			}
			return err
		}
		clients.Go(func() { r.serveClient(ctx, conn) })
	}
}

// serveClient serves a connection, which is a path of one flow at a time.
func (r *Relay) serveClient(ctx context.Context, conn net.Conn) {
	defer panics.Recover(nil)
	frames := newFramedConn(conn)
	defer frames.startWriter()()
	defer context.AfterFunc(ctx, func() { _ = frames.Close() })()
	if conn.SetReadDeadline(time.Now().Add(firstCheckTimeout)) != nil {
		return
	}
	from := source{conn: frames, way: datagram.Path{Remote: inet.AddrPortOf(conn.RemoteAddr())}}
	var known *path
	defer func() {
		if known != nil {
			r.dropPath(known)
		}
	}()
	b := make([]byte, maxDatagram)
	for stray := 0; stray < strayFrames; {
		n, err := from.conn.read(b)
		if err != nil {
			return
		}
		previous := known
		known = r.fromClient(from, known, b[:n], nil) //nolint:contextcheck // what it starts outlives the connection
		switch {
		case known == nil:
			stray++
		case previous != known:
			if previous != nil {
				previous.flow.removePath(previous)
			}
			// From now on the flow's idle timeout applies.
			_ = conn.SetReadDeadline(time.Time{})
		default:
		}
	}
}
