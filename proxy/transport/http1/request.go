package http1

import (
	"bufio"
	"bytes"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"srsx/proxy"
	"srsx/proxy/session/identify"
	"srsx/proxy/transport/tlsconn"
)

var (
	errMalformed = proxy.Refusal{Status: http.StatusBadRequest, Reason: "malformed or incomplete request"}
	errLongHead  = proxy.Refusal{Status: http.StatusRequestHeaderFieldsTooLarge, Reason: "request header too large"}
	errEncoding  = proxy.Refusal{Status: http.StatusNotImplemented, Reason: "unsupported transfer encoding"}
	errVersion   = proxy.Refusal{Status: http.StatusHTTPVersionNotSupported, Reason: "unsupported protocol version"}
)

// Request is a client's request. Its context lasts as long as the connection, and its body is
// always empty.
type Request struct {
	*http.Request

	Client netip.AddrPort // the real one, behind trusted proxies
}

// AcceptsGzip reports whether the client takes gzip without reservation.
func (r *Request) AcceptsGzip() bool { return hasToken(r.Header.Get("Accept-Encoding"), "gzip") }

// route is a parsed request with its handler.
type route struct {
	request        *Request
	handler        Handler
	prefix, suffix string    // the head before and after the target
	expires        time.Time // zero: not remembered yet
}

// Bounds of the routes that a connection remembers.
const (
	maxRoutes    = 4           // playlists and segments, of video and audio
	maxRouteHead = 2 << 10     // bytes
	routeTTL     = time.Minute // a static file may take the place of a stream
)

// nextRequest takes a request from the input buffer. It returns nil while that is incomplete.
func (c *clientConn) nextRequest() (*route, error) {
	for _, r := range c.routes {
		if rest, ok := r.match(c.in); ok {
			c.consume(len(c.in) - len(rest))
			return r, nil
		}
	}
	head, err := c.scanHead()
	if head == "" {
		return nil, err
	}
	request, err := c.newRequest(head)
	if err != nil {
		return nil, err
	}
	c.consume(len(head))
	start := len(request.Method) + 1
	return &route{
		request: request, handler: c.server.Route(request),
		prefix: head[:start], suffix: head[start+len(request.RequestURI):],
	}, nil
}

func (c *clientConn) consume(n int) {
	c.in = slices.Delete(c.in, 0, n)
	c.scanned = 0
}

// match reports whether the route's handler takes the request that the input starts with.
func (r *route) match(in []byte) (rest []byte, ok bool) {
	in, ok = bytes.CutPrefix(in, []byte(r.prefix))
	end := bytes.IndexByte(in, ' ')
	if !ok || end < 0 {
		return nil, false
	}
	rest, ok = bytes.CutPrefix(in[end:], []byte(r.suffix))
	return rest, ok && time.Until(r.expires) > 0 && r.handler.Reuse(in[:end])
}

// remember stores a new route if its handler would run again.
func (c *clientConn) remember(r *route) {
	target := r.request.RequestURI
	if r.expires.IsZero() && len(target)+len(r.suffix) <= maxRouteHead && r.handler.Reuse([]byte(target)) {
		r.expires = time.Now().Add(routeTTL)
		c.routes = slices.Insert(c.routes[:min(len(c.routes), maxRoutes-1)], 0, r)
	}
}

// scanHead returns the head that the input starts with, or "" while it is incomplete. It
// refuses a bare LF: a proxy in front may read that differently, so that one request becomes
// two (RFC 9112 section 2.2).
func (c *clientConn) scanHead() (string, error) {
	for {
		line, _, complete := bytes.Cut(c.in[c.scanned:], []byte("\n"))
		switch {
		case c.scanned+len(line) >= maxHead:
			return "", errLongHead
		case !complete:
			return "", nil
		case !bytes.HasSuffix(line, []byte("\r")), c.scanned == 0 && !bytes.Contains(line, []byte(" HTTP/")):
			return "", errMalformed
		}
		c.scanned += len(line) + 1
		if string(line) == "\r" {
			return string(c.in[:c.scanned]), nil
		}
	}
}

func (c *clientConn) newRequest(head string) (*Request, error) {
	r, err := parseRequest(head)
	if err != nil {
		return nil, err
	}
	// Bodies are never read, so what follows one is no request. HTTP/1.0 can announce a body
	// in ways that net/http ignores.
	c.unread = r.ContentLength != 0
	r.Close = r.Close || c.unread || !r.ProtoAtLeast(1, 1)
	r.Body = http.NoBody
	r.RemoteAddr = c.RemoteAddr().String()
	if encrypted, ok := c.Conn.(*tlsconn.Conn); ok {
		r.TLS = new(encrypted.ConnectionState())
	}
	return &Request{Request: r.WithContext(c.ctx), Client: c.server.Trusted.ClientOf(r)}, nil
}

// parseRequest is [http.ReadRequest] with the checks that it leaves to a server.
func parseRequest(head string) (*http.Request, error) {
	_, fields, err := parseHead(head, make(Header, 0, 16))
	if err != nil {
		return nil, errMalformed
	}
	hasHost := slices.ContainsFunc(fields, func(f Field) bool { return f.Name == "Host" })
	r, err := readRequest(head)
	switch {
	case err != nil && fields.Get("Transfer-Encoding") != "":
		return nil, errEncoding
	case err != nil, !hasHost && r.ProtoAtLeast(1, 1), !isAlnumOr(fields.Get("Host"), ".:-[]_!$%&'()*+,;=~"):
		return nil, errMalformed
	case r.ProtoMajor != 1:
		return nil, errVersion
	}
	return r, nil
}

// readRequest also accepts a bare percent sign in the path, as SRS does.
func readRequest(head string) (*http.Request, error) {
	_, target, _ := strings.Cut(head, " ")
	target, _, _ = strings.Cut(target, " ")
	path, _, _ := strings.Cut(target, "?")
	escaped := identify.EscapeBarePercent(path)
	isBare := escaped != path && strings.HasPrefix(path, "/")
	if isBare {
		head = strings.Replace(head, " "+path, " "+escaped, 1)
	}
	r, err := http.ReadRequest(bufio.NewReaderSize(strings.NewReader(head), len(head)))
	if err == nil && isBare {
		r.RequestURI = target
		r.URL.RawPath = path
	}
	return r, err
}
