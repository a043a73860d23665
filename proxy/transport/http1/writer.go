package http1

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"strconv"
	"time"

	"srsx/proxy"
	"srsx/proxy/transport/cors"
)

// bufferSize is how much of a body is buffered or copied at a time, in bytes.
const bufferSize = 32 << 10

// maxHeld is the longest body that an [Editor] gets, in bytes. A longer one passes unchanged.
const maxHeld = 1 << 20

// Writer writes one response. It buffers the head and the start of the body, so a short
// response takes one write and gets a Content-Length.
//
// A failed write ends the request's context. Its error is [proxy.ErrSlow] after a timeout.
type Writer struct {
	exchange

	Header Header // without Content-Length, Transfer-Encoding and Connection

	body, wire []byte // buffers: the unsent body, and the same with head and framing
	date       string // the Date of dateSecond
	dateSecond int64
}

// exchange is the part of a [Writer] that belongs to one request.
type exchange struct {
	Status  int           // default 200
	Length  int64         // of the body; default -1: unknown
	Session proxy.Session // counts the body's bytes; may be nil
	CORS    Header        // sent unless Header has its own; it survives Reset
	Editor  Editor        // holds the whole response back until End; may be nil

	held    []byte // the body so far, for Editor
	conn    *clientConn
	request *Request
	sent    int64 // bytes of the body
	started bool  // the head is sent
	chunked bool
	ended   bool
	last    bool // the connection closes after this response

	incomplete bool // the client must not take the body for whole
}

// File holds a body for [Writer.SendFile].
type File struct {
	*os.File

	IsInMemory bool // so reading it never blocks, and the scheduler need not hand the processor to another thread
}

// Editor changes a response before it is sent.
type Editor interface {
	// Edit returns the new body. It may set the status and the header.
	Edit(w *Writer, body []byte) []byte
}

func (c *clientConn) newWriter(r *Request) *Writer {
	w := c.server.writers.Get().(*Writer) //nolint:errcheck // the pool holds nothing else
	w.conn = c
	w.request = r
	w.last = r.Close
	w.reset()
	return w
}

func (w *Writer) recycle() {
	pool := &w.conn.server.writers
	w.exchange = exchange{}
	pool.Put(w)
}

func (w *Writer) reset() {
	w.Status = http.StatusOK
	w.Length = -1
	w.held = nil
	w.body = w.body[:0]
	w.Header = w.Header[:0]
}

// Reset discards the response so far. It reports false if the client has a part of it.
func (w *Writer) Reset() bool {
	if !w.started {
		w.reset()
	}
	return !w.started
}

// AvailableBuffer returns an empty slice to append to and pass to Write.
func (w *Writer) AvailableBuffer() []byte { return w.body[len(w.body):] }

// Write implements io.Writer.
func (w *Writer) Write(p []byte) (n int, err error) { return writeBody(w, p) }

// WriteString implements io.StringWriter.
func (w *Writer) WriteString(s string) (n int, err error) { return writeBody(w, s) }

func writeBody[T []byte | string](w *Writer, p T) (n int, err error) {
	for len(w.body)+len(p[n:]) > bufferSize {
		fits := bufferSize - len(w.body)
		w.body = append(w.body, p[n:n+fits]...)
		err = w.Flush()
		if err != nil {
			return n, err
		}
		n += fits
	}
	w.body = append(w.body, p[n:]...)
	return len(p), nil
}

// Flush sends the head, unless it is sent, and the buffered body.
func (w *Writer) Flush() error {
	if w.Editor != nil && len(w.held) < maxHeld {
		w.held = append(w.held, w.body...)
		w.body = w.body[:0]
		return nil
	}

	w.release()
	body := w.body
	wire := w.wire[:0]
	w.body = w.body[:0]
	if !w.started {
		wire = w.start(wire)
	}
	if !w.HasBody() {
		body = nil
	}
	w.count(len(body))
	switch {
	case w.Length >= 0 && w.sent > w.Length:
		return w.conn.checkWrite(http.ErrContentLength)
	case w.conn.stream != nil && (w.ended || !w.HasBody()):
		return w.conn.checkWrite(w.conn.stream.writeLast(body))
	case w.conn.stream != nil:
		return w.conn.checkWrite(w.conn.stream.write(body))
	case w.chunked && len(body) > 0:
		wire = fmt.Appendf(wire, "%x\r\n", len(body))
		wire = append(append(wire, body...), "\r\n"...)
	case len(wire) > 0:
		wire = append(wire, body...)
	default:
		return w.conn.send(body)
	}
	w.wire = wire
	return w.conn.send(wire)
}

// release puts what was held back into the buffer.
func (w *Writer) release() {
	if w.Editor != nil {
		w.body = slices.Concat(w.held, w.body)
		w.held = nil
		w.Editor = nil
	}
}

func (w *Writer) count(n int) {
	w.sent += int64(n)
	if w.Session != nil && n > 0 {
		w.Session.Count(0, int64(n))
	}
}

// LastChunk ends a chunked body.
const LastChunk = "0\r\n\r\n"

// End completes the response. The server calls it for handlers that do not need its error.
func (w *Writer) End() error {
	if w.ended {
		return nil
	}
	w.ended = true

	if editor := w.Editor; editor != nil {
		w.release()
		w.body = editor.Edit(w, w.body)
		w.Length = -1
	}

	if !w.started && w.Length < 0 && (w.HasBody() || len(w.body) > 0) {
		w.Length = int64(len(w.body))
	}
	err := w.Flush()
	if err == nil && w.chunked {
		err = w.conn.send([]byte(LastChunk))
	}
	if err != nil || (w.HasBody() && w.sent < w.Length) {
		w.incomplete = true
	}
	return err
}

// HasBody reports whether the method and the status allow a body. Write discards it otherwise.
func (w *Writer) HasBody() bool { return w.request.Method != http.MethodHead && allowsBody(w.Status) }

func allowsBody(status int) bool {
	return status != http.StatusNoContent && status != http.StatusNotModified
}

// start chooses the framing and appends the head.
func (w *Writer) start(b []byte) []byte {
	w.started = true
	w.last = w.last || w.conn.server.draining.Load()
	if w.conn.stream != nil {
		w.conn.stream.setHead(w)
		return b
	}

	w.chunked = w.Length < 0 && w.HasBody() && w.request.ProtoAtLeast(1, 1)
	return w.appendHead(b)
}

// completeHeader adds the fields that the handler has left to the server.
func (w *Writer) completeHeader() {
	if w.CORS != nil && w.Header.Get(cors.AllowOrigin) == "" {
		w.Header = append(w.Header, w.CORS...)
	}

	for _, f := range w.conn.server.Header {
		if w.Header.Get(f.Name) == "" {
			w.Header = append(w.Header, f)
		}
	}
}

func (w *Writer) appendHead(b []byte) []byte {
	b = strconv.AppendInt(append(b, "HTTP/1.1 "...), int64(w.Status), 10)
	b = append(append(b, ' '), http.StatusText(w.Status)...)
	w.completeHeader()
	for _, f := range w.Header {
		b = appendField(b, f.Name, f.Value)
	}
	if w.Header.Get("Date") == "" {
		if now := time.Now(); now.Unix() != w.dateSecond {
			w.date = now.UTC().Format(http.TimeFormat)
			w.dateSecond = now.Unix()
		}
		b = appendField(b, "Date", w.date)
	}
	if w.chunked {
		b = appendField(b, "Transfer-Encoding", "chunked")
	} else if w.Length >= 0 && allowsBody(w.Status) {
		b = strconv.AppendInt(appendField(b, "Content-Length", ""), w.Length, 10)
	}
	if w.last {
		b = appendField(b, "Connection", "close")
	}
	return append(b, "\r\n\r\n"...)
}

// appendField ends the previous line and appends a field.
func appendField(b []byte, name, value string) []byte {
	b = append(append(b, "\r\n"...), name...)
	return append(append(b, ": "...), value...)
}

// Refuse replaces the response with an error. If it is too late for that, the connection closes
// without ending the body, so the client sees that it is incomplete.
func (w *Writer) Refuse(err error) {
	if !w.Reset() || w.conn.ctx.Err() != nil {
		w.ended = true
		w.incomplete = true
		return
	}
	if errors.Is(err, proxy.ErrShutdown) {
		w.last = true // a load balancer may send the next connection to another peer
	}
	w.Session = nil // an error page is no media
	proxy.RefusalOf(err).Write(w.Standard())
}

// RefuseAndLog is Refuse for a request that has no session to log the reason.
func (w *Writer) RefuseAndLog(err error) {
	if w.conn.ctx.Err() == nil {
		w.conn.server.refusals.Log(w.request.Client, err)
	}
	w.Refuse(err)
}

// Hijack passes the connection to take after the handler has returned, and drops pipelined
// requests. The new owner writes the response, closes the connection and then calls done.
// take must not wait for a write.
func (w *Writer) Hijack(take func(conn net.Conn, done func())) { w.conn.hijacker = take }

// StreamHead returns the head of an endless response, for a hijacker. With HTTP/2 it returns nil,
// and the server sends the head.
func (w *Writer) StreamHead(chunked bool) []byte {
	if w.conn.stream != nil {
		w.StartStream(chunked)
		return nil
	}

	w.chunked = chunked
	w.last = true
	return w.appendHead(nil)
}

// StartStream sends [Writer.StreamHead] and the buffered body in one write. That body must be framed
// already, and shorter than 32 KB. The hijacker notices if the client is gone.
func (w *Writer) StartStream(chunked bool) {
	if s := w.conn.stream; s != nil {
		s.chunked = chunked
		s.first = bytes.Clone(w.body)
		s.setHead(w)
		return
	}

	w.chunked = chunked
	w.last = true
	w.wire = append(w.appendHead(w.wire[:0]), w.body...)
	w.conn.extendWriteDeadline()
	_, _ = w.conn.Write(w.wire)
}

// Standard adapts w for a handler of net/http.
func (w *Writer) Standard() http.ResponseWriter {
	header := make(http.Header, len(w.Header))
	for _, f := range w.Header {
		header.Add(f.Name, f.Value)
	}
	return &standardWriter{to: w, header: header}
}

type standardWriter struct {
	to          *Writer
	header      http.Header
	wroteHeader bool
}

func (s *standardWriter) Header() http.Header { return s.header }

func (s *standardWriter) WriteHeader(status int) {
	if s.wroteHeader {
		return
	}
	s.wroteHeader = true
	w := s.to
	w.Status = status
	w.Header = w.Header[:0]
	if length, err := strconv.ParseInt(s.header.Get("Content-Length"), 10, 64); err == nil {
		w.Length = length
	}
	for name, values := range s.header {
		for _, value := range values {
			if name != "Content-Length" && !hasControl(value) {
				w.Header.Add(name, value)
			}
		}
	}
}

func (s *standardWriter) Write(p []byte) (int, error) {
	s.WriteHeader(http.StatusOK)
	return s.to.Write(p)
}
