package http1

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"slices"
	"strconv"
	"strings"

	"srsx/proxy"
)

var (
	errStatusLine   = errors.New("malformed status line")
	errNoFinal      = errors.New("no final status")
	errFraming      = errors.New("invalid Content-Length or Transfer-Encoding")
	errLongResponse = errors.New("header too large")
)

// Response is an origin's response, and the reader of its body.
type Response struct {
	Status  int
	Header  Header
	Length  int64 // of the body; -1: unknown
	Chunked bool

	request    *OriginRequest
	conn       *originConn // nil once it is closed
	connection string      // all values of the Connection field
	keepAlive  bool
	body       io.Reader
	left       int64 // bytes of the body; -1: unknown
	progress   int   // bytes since the timeout was renewed
}

func (c *originConn) readResponse(request *OriginRequest) (*Response, error) {
	const maxInterim = 5 // an origin may send 100 or 103 first
	for range maxInterim {
		head, err := c.readHead()
		if err != nil {
			return nil, err
		}
		r := &request.response
		*r = Response{Header: slices.Grow(r.Header[:0], min(strings.Count(head, "\n"), maxFields)), request: request, conn: c, body: c.in}
		err = r.parse(head)
		if err != nil {
			return nil, err
		}
		switch {
		case r.Status < http.StatusOK || r.Status > 599:
			continue
		case request.Method == http.MethodHead || !allowsBody(r.Status):
			r.left = 0
		case r.Chunked:
			r.body = httputil.NewChunkedReader(c.in)
		case r.Length < 0:
			r.keepAlive = false // the body ends with the connection
		}
		return r, nil
	}
	return nil, errNoFinal
}

// readHead reads up to and including an empty line. Playlists of the same second mostly have
// equal heads, which then share one string.
func (c *originConn) readHead() (string, error) {
	head := make([]byte, 0, 512)
	lineStart := 0
	for len(head) < maxHead {
		part, err := c.in.ReadSlice('\n')
		head = append(head, part...)
		switch line := head[lineStart:]; {
		case errors.Is(err, bufio.ErrBufferFull):
		case err != nil:
			return "", err
		case string(line) == "\r\n", string(line) == "\n":
			if c.lastHead != string(head) {
				c.lastHead = string(head)
			}
			return c.lastHead, nil
		default:
			lineStart = len(head)
		}
	}
	return "", errLongResponse
}

func (r *Response) parse(head string) error {
	start, header, err := parseHead(head, r.Header)
	if err != nil {
		return err
	}
	version, rest, _ := strings.Cut(start, " ")
	code, _, _ := strings.Cut(strings.TrimLeft(rest, " "), " ")
	isHTTP11 := version == "HTTP/1.1"
	r.Status, err = strconv.Atoi(code)
	isOtherVersion := !isHTTP11 && version != "HTTP/1.0"
	if err != nil || len(code) != 3 || r.Status < 0 || isOtherVersion {
		return errStatusLine
	}
	r.Header = header
	if !isHTTP11 {
		r.Header.Del("Transfer-Encoding")
	}
	err = r.parseFraming()
	r.keepAlive = !hasToken(r.connection, "close") && (isHTTP11 || hasToken(r.connection, "keep-alive"))
	return err
}

// parseFraming finds out where the body ends (RFC 9112 section 6.3).
func (r *Response) parseFraming() error {
	r.Length = -1
	for _, f := range r.Header {
		switch f.Name {
		case "Content-Length":
			length, err := strconv.ParseUint(f.Value, 10, 63)
			if err != nil || f.Value != r.Header.Get(f.Name) {
				return errFraming
			}
			r.Length = int64(length)
		case "Transfer-Encoding":
			if r.Chunked || len(f.Value) != len("chunked") || !strings.EqualFold(f.Value, "chunked") {
				return errFraming
			}
			r.Chunked = true
		case "Connection":
			if r.connection != "" {
				r.connection += ","
			}
			r.connection += f.Value
		}
	}
	if r.Chunked {
		r.Length = -1
	}
	r.left = r.Length
	return nil
}

// Read implements io.Reader. Each error but io.EOF is an [OriginFailure].
func (r *Response) Read(p []byte) (int, error) {
	if r.left == 0 {
		return 0, io.EOF
	}
	if r.left > 0 {
		p = p[:min(int64(len(p)), r.left)]
	}
	n, err := r.body.Read(p)
	r.advance(n)
	if r.left < 0 && errors.Is(err, io.EOF) {
		err = r.skipTrailer()
		if err == nil {
			r.left = 0
		}
	}
	if r.left == 0 {
		return n, io.EOF
	}
	return n, OriginFailure(err)
}

// SetBody gives a response that was read to its end another body, for [Response.Read] only.
func (r *Response) SetBody(body []byte) {
	r.body = bytes.NewReader(body)
	r.Length = int64(len(body))
	r.left = r.Length
	r.Chunked = false
}

func (r *Response) skipTrailer() (err error) {
	if r.Chunked {
		_, err = r.conn.readHead()
	}
	return err
}

// advance counts body bytes. Each 16 KB renew the timeout, so even a trickle ends.
func (r *Response) advance(n int) {
	const minProgress = 16 << 10
	if r.left > 0 {
		r.left -= int64(n)
	}
	r.progress += n
	if r.progress >= minProgress {
		r.progress = 0
		r.conn.timeLeft = r.request.Timeout
	}
}

// Close returns the connection to the pool if the body was read to its end, else closes it.
func (r *Response) Close() {
	conn := r.conn
	r.conn = nil
	switch {
	case conn == nil:
	case r.left == 0 && r.keepAlive && !r.request.Close && conn.in.Buffered() == 0:
		conn.client.putIdle(conn)
	default:
		conn.close()
	}
}

// Buffered returns the bytes that were read beyond the head, at most 4 KB, still framed as the origin
// sent them. They are valid until the next call of another method.
func (r *Response) Buffered() []byte {
	buffered, _ := r.conn.in.Peek(r.conn.in.Buffered())
	return buffered
}

// IsShutdownPage reports whether a stopping peer has refused the request. A peer sends that page in one write.
func (r *Response) IsShutdownPage() bool {
	return r.conn != nil && proxy.IsShutdownPage(r.Status, r.Buffered())
}

// Detach takes the connection from a response of [Client.Stream]. It drops [Response.Buffered].
func (r *Response) Detach() net.Conn {
	c := r.conn
	r.conn = nil
	c.unwatch()
	c.in.Reset(nil)
	c.client.readers.Put(c.in)
	return c.Conn
}
