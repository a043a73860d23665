package http1

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"srsx/proxy/transport/listen"
)

// serveHijacker gives a hijacker a pipe in place of a socket, and sends what it writes as the body. It
// returns when the hijacker is done, and reports whether the body is complete.
func (s *h2Stream) serveHijacker(ctx context.Context, take func(net.Conn, func())) bool {
	ours, theirs := net.Pipe()
	defer ours.Close() // after a panic
	defer context.AfterFunc(ctx, func() { _ = ours.SetReadDeadline(time.Now()) })()

	pipe := &streamPipe{Conn: theirs}
	pipe.socket, _ = listen.TCPConn(s.conn.Conn)
	done := make(chan struct{})
	take(pipe, sync.OnceFunc(func() { close(done) }))

	err := s.copyBody(ours)
	pipe.failure.Store(&err)
	_ = ours.Close()
	<-done

	return errors.Is(err, io.EOF) && !pipe.reset.Load()
}

// copyBody returns io.EOF after a complete body.
func (s *h2Stream) copyBody(from io.Reader) error {
	var chunks Dechunker
	buffer := make([]byte, bufferSize)

	for data := s.first; ; {
		var end error
		if s.chunked {
			data, end = chunks.strip(data)
		}
		if err := cmp.Or(s.write(data), end); err != nil {
			return err
		}

		n, err := from.Read(buffer)
		if errors.Is(err, io.EOF) && !s.chunked {
			return io.EOF
		}
		if err != nil {
			return s.failure(time.Time{})
		}
		data = buffer[:n]
	}
}

// streamPipe is a hijacker's connection with HTTP/2. It has nothing to read, and fails when the stream ends.
type streamPipe struct {
	net.Conn

	socket  *net.TCPConn
	failure atomic.Pointer[error]
	reset   atomic.Bool
}

// NetConn returns the socket that the stream shares with others, so that it can be measured.
func (p *streamPipe) NetConn() net.Conn { return p.socket }

func (p *streamPipe) Read(b []byte) (int, error)  { return p.explain(p.Conn.Read(b)) }
func (p *streamPipe) Write(b []byte) (int, error) { return p.explain(p.Conn.Write(b)) }

// explain replaces the error of a closed pipe with its cause.
func (p *streamPipe) explain(n int, err error) (int, error) {
	if cause := p.failure.Load(); err != nil && cause != nil {
		return n, *cause
	}
	return n, err
}

// ResetOnClose makes a hijacker's connection end with a reset, which with HTTP/2 ends only its stream.
func ResetOnClose(conn net.Conn) {
	if pipe, ok := conn.(*streamPipe); ok {
		pipe.reset.Store(true)
		return
	}

	if tcp, ok := listen.TCPConn(conn); ok {
		_ = tcp.SetLinger(0) // fails on a closed connection only
	}
}
