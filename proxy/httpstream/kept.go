package httpstream

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"srsx/lb/ticks"
	"srsx/proxy"
	"srsx/proxy/listen"
)

const (
	maxHeader = 64 << 10 // bytes of an origin's response header
	// steadyPiece is how many bytes of a body an origin has to send in the time
	// that it has for a header. That is no rate to speak of, but it ends.
	steadyPiece = 16 << 10

	maxIdle  = 64 // connections to one origin
	idleTime = 30 * time.Second
)

// kept are connections to origins that wait for the next request. The goroutine
// that serves a client writes to them and reads from them itself: those of
// net/http's transport have two goroutines each, and to wake them costs as much
// as all the rest of a playlist.
type kept struct {
	mu   sync.Mutex
	idle map[string][]*originConn // guarded by mu; by address, the one used last at the end
}

// originConn is a connection on which an origin is asked.
type originConn struct {
	net.Conn

	in    *bufio.Reader
	limit *io.LimitedReader // of what in reads
	out   *bufio.Writer
	used  time.Time // last
	asked bool      // the request was written then, the answer is still to come

	repetition *repetition // nil: there was none
	soon       deadline    // of repetitions
}

const originBuffer = 4 << 10 // bytes: most playlists; what a body has beyond that is read straight from the connection

// The buffers of connections whose live bodies an engine has: they needed them for a
// request and the header of its answer.
var (
	originReaders = sync.Pool{New: func() any { return bufio.NewReaderSize(nil, originBuffer) }} //nolint:gochecknoglobals // see above
	originWriters = sync.Pool{New: func() any { return bufio.NewWriterSize(nil, originBuffer) }} //nolint:gochecknoglobals // see above
)

func newOriginConn(conn net.Conn) *originConn {
	c := &originConn{Conn: conn, limit: &io.LimitedReader{R: conn}}
	c.in, _ = originReaders.Get().(*bufio.Reader)
	c.in.Reset(c.limit)
	c.out, _ = originWriters.Get().(*bufio.Writer)
	c.out.Reset(conn)
	return c
}

// release returns what was read ahead, and gives the buffers back: nobody asks on the
// connection any more.
func (c *originConn) release() (ahead []byte) {
	ahead, _ = c.in.Peek(c.in.Buffered())
	ahead = bytes.Clone(ahead)
	c.in.Reset(nil)
	originReaders.Put(c.in)
	c.out.Reset(nil)
	originWriters.Put(c.out)
	c.in, c.out = nil, nil
	return ahead
}

// exchange sends a request and reads the response header. The deadline stays on
// the connection.
func (c *originConn) exchange(request *http.Request, timeout time.Duration) (*http.Response, error) {
	c.soon = deadline{}
	began := time.Now()
	if c.asked {
		began = c.used
	}
	if err := c.SetDeadline(began.Add(timeout)); err != nil {
		return nil, fmt.Errorf("ask origin: %w", err)
	}
	if !c.asked {
		err := request.Write(c.out)
		if err == nil {
			err = c.out.Flush()
		}
		if err != nil {
			return nil, fmt.Errorf("%w: %w", errAnswer, silentIfTimeout(err))
		}
	}
	c.asked = false
	c.limit.N = maxHeader
	for range 5 { // an origin may say 100 or 103 first
		response, err := http.ReadResponse(c.in, request)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", errAnswer, silentIfTimeout(err))
		}
		if isFinal(response.StatusCode) {
			c.limit.N = math.MaxInt64
			return response, nil
		}
	}
	return nil, errAnswer
}

// roundTrip sends a request by a connection that waits, or a new one. An origin
// that lets wait pass before its header is whole, or before the next piece of the
// body, ends the exchange with errSilent. So does the end of the request's
// context, with another error.
func (k *kept) roundTrip(request *http.Request, wait time.Duration) (*http.Response, error) {
	ctx := request.Context()
	for {
		conn, waited, err := k.connect(request)
		if err != nil {
			return nil, err
		}
		stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
		response, err := conn.exchange(request, wait)
		if err == nil {
			response.Body = &originBody{
				ReadCloser: response.Body, conn: conn, addr: request.URL.Host, kept: k, stop: stop, each: wait, left: wait,
				reusable: !response.Close, ended: response.Body == http.NoBody, size: response.ContentLength,
			}
			return response, nil
		}
		stop()
		_ = conn.Close()
		// An origin may close a connection just when it is used again. Who waited for
		// an answer in vain does not do so twice.
		if !waited || errors.Is(err, errSilent) || ctx.Err() != nil {
			return nil, err
		}
	}
}

// connect returns a connection for a request to an origin, which has waited if there was one.
func (k *kept) connect(request *http.Request) (conn *originConn, waited bool, err error) {
	if conn = takeAwaited(request); conn != nil {
		return conn, true, nil
	}
	if conn = k.take(request.URL.Host); conn != nil {
		return conn, true, nil
	}
	dialer := net.Dialer{Timeout: 3 * time.Second, KeepAlive: 15 * time.Second}
	dialled := proxy.Step(request.Context(), "dial")
	raw, err := dialer.DialContext(request.Context(), "tcp", request.URL.Host)
	dialled(err)
	if err != nil {
		return nil, false, err
	}
	return newOriginConn(raw), false, nil
}

// take returns a connection that waits; nil: there is none.
func (k *kept) take(addr string) *originConn {
	k.mu.Lock()
	defer k.mu.Unlock()
	idle := k.idle[addr]
	if len(idle) == 0 {
		return nil
	}
	conn := idle[len(idle)-1]
	k.idle[addr] = idle[:len(idle)-1]
	return conn
}

// waits reports whether a connection is open and has brought nothing: nobody has
// been asked.
func (c *originConn) waits() (quiet bool) {
	tcp, ok := listen.TCPConn(c.Conn)
	if !ok {
		return false
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return false
	}
	err = raw.Control(func(fd uintptr) {
		var next [1]byte
		_, _, failed := unix.Recvfrom(int(fd), next[:], unix.MSG_PEEK|unix.MSG_DONTWAIT)
		quiet = errors.Is(failed, unix.EAGAIN)
	})
	return quiet && err == nil
}

// keep has a connection wait for the next request to an address.
func (k *kept) keep(addr string, conn *originConn) {
	conn.used = time.Now()
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.idle[addr]) >= maxIdle {
		_ = conn.Close()
		return
	}
	if k.idle == nil {
		k.idle = make(map[string][]*originConn)
	}
	k.idle[addr] = append(k.idle[addr], conn)
}

// sweep closes what has waited for long, or was closed by the origin, until ctx
// ends.
func (k *kept) sweep(ctx context.Context) {
	ticker := ticks.Every(time.Second)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-ticker.C:
			k.closeIdle(now.Add(-idleTime))
		}
	}
}

// closeIdle closes connections that were not used since a time, and those of which
// the origin's end is gone.
func (k *kept) closeIdle(since time.Time) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for addr, idle := range k.idle {
		k.idle[addr] = slices.DeleteFunc(idle, func(c *originConn) bool {
			over := !c.used.After(since) || !c.waits()
			if over {
				_ = c.Close()
			}
			return over
		})
		if len(k.idle[addr]) == 0 {
			delete(k.idle, addr)
		}
	}
}
