package http1

import (
	"context"
	"net/http"
	"strconv"
	"strings"
	"syscall"
	"time"

	"srsx/proxy/panics"
)

// h2Stream is where a [Writer] sends its response with HTTP/2.
type h2Stream struct {
	conn *h2Conn
	to   http.ResponseWriter

	// Of a hijacker's body.
	chunked bool
	first   []byte // what the handler has buffered
}

// serveStream serves one request of HTTP/2. An incomplete response ends with RST_STREAM.
func serveStream(to http.ResponseWriter, r *http.Request) {
	s := &h2Stream{conn: r.Context().Value(h2ConnKey{}).(*h2Conn), to: to} //nolint:errcheck // the listener has no others
	if !s.serve(r) {
		panic(http.ErrAbortHandler)
	}
}

// serve presents the stream to a handler as a connection with one request.
func (s *h2Stream) serve(from *http.Request) (complete bool) {
	defer panics.Recover(nil)

	c := &clientConn{Conn: s.conn.Conn, server: s.conn.server, stream: s, remoteAddr: from.RemoteAddr, tlsState: &s.conn.tlsState}
	c.ctx, c.cancel = context.WithCancel(s.conn.ctx)
	defer c.cancel()
	unwatch := context.AfterFunc(from.Context(), c.cancel)
	defer unwatch()

	r, err := c.newRequest(headOf(from))
	if err == nil {
		err = s.conn.beginRequest()
	}
	if err != nil {
		return c.respondOnStream(&Request{Request: from, Client: c.server.Trusted.ClientOf(from)}, Refuse(err))
	}
	defer s.conn.endRequest()

	if c.isForAPI(r.Request) {
		c.serveAPI(s.to, from)
		return true
	}

	r.ContentLength = from.ContentLength // a body needs no field here
	complete = c.respondOnStream(r, c.server.Route(r))
	if c.hijacker != nil {
		unwatch() // the hijacker learns from its connection why the stream has ended
		return s.serveHijacker(from.Context(), c.hijacker)
	}
	return complete
}

// headOf writes a request as HTTP/1.1, so that one parser checks what goes on to origins. HTTP/2 alone
// would let a space into the target. net/http has refused line breaks.
func headOf(r *http.Request) string {
	if r.Header.Get("Host") == r.Host { // it may repeat :authority (RFC 9113 section 8.3.1)
		r.Header.Del("Host")
	}

	var head strings.Builder
	head.WriteString(r.Method + " " + r.RequestURI + " HTTP/1.1\r\nHost: " + r.Host + "\r\n")
	_ = r.Header.Write(&head) // a builder does not fail
	head.WriteString("\r\n")
	return head.String()
}

// respondOnStream runs a handler and reports whether its response is complete.
func (c *clientConn) respondOnStream(r *Request, handler Handler) bool {
	w := c.newWriter(r)
	handler.Serve(w)
	complete := c.hijacker == nil && w.End() == nil && !w.incomplete

	if c.ctx.Err() != nil {
		return false // net/http may still read the writer's buffer, so the pool must not get it
	}

	w.recycle()
	return complete
}

// setHead sets the status and the fields, which go out with the first write.
func (s *h2Stream) setHead(w *Writer) {
	header := s.to.Header()
	header["Content-Type"] = nil // else net/http guesses one
	w.completeHeader()
	for _, f := range w.Header {
		header.Add(f.Name, f.Value)
	}

	if w.Length >= 0 && allowsBody(w.Status) {
		header.Set("Content-Length", strconv.FormatInt(w.Length, 10))
	}
	if w.last {
		header.Set("Connection", "close") // net/http sends GOAWAY instead
	}

	s.to.WriteHeader(w.Status)
}

// write sends the head, unless it is sent, and a piece of the body.
func (s *h2Stream) write(b []byte) error {
	deadline := s.setDeadline()
	control := http.NewResponseController(s.to)
	_, err := s.to.Write(b)
	if err == nil {
		err = control.Flush()
	}
	if err != nil {
		return s.failure(deadline)
	}

	return control.SetWriteDeadline(time.Time{}) // it would also reset a stream that waits for its origin
}

// writeLast is write without a flush, so that a short body shares a frame with the end of the stream.
func (s *h2Stream) writeLast(b []byte) error {
	if len(b) == 0 {
		return nil
	}

	deadline := s.setDeadline()
	if _, err := s.to.Write(b); err != nil {
		return s.failure(deadline)
	}
	return nil
}

func (s *h2Stream) setDeadline() time.Time {
	deadline := time.Now().Add(s.conn.server.WriteTimeout)
	_ = http.NewResponseController(s.to).SetWriteDeadline(deadline) // the write fails too
	return deadline
}

// failure says why the stream has ended, as a socket would. deadline is that of a running write, or zero.
func (s *h2Stream) failure(deadline time.Time) error {
	isLate := !deadline.IsZero() && !time.Now().Before(deadline)
	if isLate || s.conn.timedOut.Load() {
		return syscall.ETIMEDOUT
	}
	return syscall.ECONNRESET
}
