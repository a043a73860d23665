package loadtest

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"
)

// streamName formats a stream's number as its name.
const streamName = "s%06d"

// warmupSize is the size of a session's first frames, in bytes.
const warmupSize = 1000

// Driver is the origin for all relays. It reads the media at both ends.
type Driver struct {
	paces sync.Map // *pace by the name of a stream

	RTMP, HTTP string // where the origin listens, host:port

	reader  *reader
	done    chan struct{}
	running sync.WaitGroup
	segment atomic.Pointer[[]byte] // an HTTP response

	mu       sync.Mutex
	sessions map[uint32]*session // guarded by mu; by stream
	next     uint32              // guarded by mu; number of the next stream
}

// Start runs a driver until the test ends.
func Start(tb testing.TB) *Driver {
	tb.Helper()
	d := &Driver{done: make(chan struct{}), sessions: make(map[uint32]*session)}
	d.SetSegmentSize(segmentSize)

	var err error
	d.reader, err = newReader()
	if err != nil {
		tb.Fatal(err)
	}
	d.running.Go(func() { d.reader.run(d.done) })
	ctx, cancel := context.WithCancel(context.Background())
	d.RTMP = d.listen(ctx, tb, d.serveRTMP)
	d.HTTP = d.listen(ctx, tb, d.serveHTTP)
	tb.Cleanup(func() {
		close(d.done)
		cancel()
		d.running.Wait()
		for _, s := range d.sessions {
			d.reader.end(s)
		}
		_ = unix.Close(d.reader.epoll)
	})
	return d
}

// listen serves connections until ctx ends.
func (d *Driver) listen(ctx context.Context, tb testing.TB, serve func(net.Conn) error) (addr string) {
	tb.Helper()
	ln, err := (&net.ListenConfig{}).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		tb.Fatal(err)
	}
	context.AfterFunc(ctx, func() { _ = ln.Close() })
	d.running.Go(func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			d.running.Go(func() {
				defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
				defer conn.Close()
				_ = serve(conn) // the client reports the failure
			})
		}
	})
	return ln.Addr().String()
}

// expect registers a session before its client connects.
func (d *Driver) expect(kind Kind, m *meter) (s *session, name string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	s = newSession(kind, d.next, m)
	d.sessions[d.next] = s
	d.next++
	return s, fmt.Sprintf(streamName, s.stream)
}

func (d *Driver) forget(s *session) {
	d.reader.end(s)
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.sessions, s.stream)
}
