package http1

import (
	"bytes"
	"cmp"
	"context"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/net/http/httpguts"

	"srsx/proxy"
	"srsx/proxy/inet/urltext"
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

	Client  netip.AddrPort // the real one, behind trusted proxies
	Returns bool           // see [proxy.Request]

	// ReturnID names the playback of an HLS viewer that has come back from an edge, or is empty. The edge has kept
	// the origin's session to itself, so the link that this viewer reloads names none.
	ReturnID string
}

// Field returns the first value of a header field, or "". The name must be in canonical form.
func (r *Request) Field(name string) string {
	if values := r.Header[name]; len(values) > 0 {
		return values[0]
	}
	return ""
}

// For returns the client's GET for another address. It shares the header.
func (r *Request) For(address *url.URL) *Request {
	other := *r
	other.Request = r.WithContext(r.Context())
	other.Method = http.MethodGet
	other.URL = address

	return &other
}

// AcceptsGzip reports whether the client takes gzip without reservation.
func (r *Request) AcceptsGzip() bool { return hasToken(r.Header.Get("Accept-Encoding"), "gzip") }

// nextRequest takes a request from the input buffer. It returns nil while that is incomplete, and
// after it has passed the connection to the API.
func (c *clientConn) nextRequest() (*Request, error) {
	head, err := c.scanHead()
	if head == "" {
		return nil, err
	}
	request, err := c.newRequest(head)
	if err != nil {
		return nil, err
	}
	if c.isForAPI(request.Request) {
		c.passToAPI()
		return nil, nil
	}
	c.in = slices.Delete(c.in, 0, len(head))
	c.scanned = 0
	return request, nil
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
	r, err := parseRequest(c.ctx, head)
	if err != nil {
		return nil, err
	}
	// Bodies are never read, so what follows one is no request. HTTP/1.0 can announce a body
	// in ways that are ignored here.
	c.unread = r.ContentLength != 0
	r.Close = r.Close || c.unread || !r.ProtoAtLeast(1, 1)
	if c.remoteAddr == "" { // neither is known before the first request
		c.remoteAddr = c.RemoteAddr().String()
		if c.tls != nil {
			c.tlsState = new(c.tls.ConnectionState())
		}
	}
	r.RemoteAddr = c.remoteAddr
	r.TLS = c.tlsState
	return &Request{Request: r, Client: c.server.Trusted.ClientOf(r)}, nil
}

// parseRequest reads a head as [http.ReadRequest] does, with the checks that it leaves to a server.
func parseRequest(ctx context.Context, head string) (*http.Request, error) {
	line, fields, err := parseHead(head, make(Header, 0, 16))
	if err != nil {
		return nil, errMalformed
	}
	r := new(http.Request).WithContext(ctx)
	if !parseRequestLine(r, line) {
		return nil, errMalformed
	}
	r.Body = http.NoBody
	r.Header = fields.standard()
	hosts := r.Header["Host"]
	delete(r.Header, "Host")
	host := fields.Get("Host")
	lacksHost := len(hosts) == 0 && r.ProtoAtLeast(1, 1)
	if lacksHost || len(hosts) > 1 || !httpguts.ValidHostHeader(host) {
		return nil, errMalformed
	}
	r.Host = cmp.Or(r.URL.Host, host)
	r.Close = httpguts.HeaderValuesContainsToken(r.Header["Connection"], "close")
	r.ContentLength, err = bodyLength(r)
	if err != nil {
		return nil, err
	}
	if r.ProtoMajor != 1 {
		return nil, errVersion
	}
	return r, nil
}

// parseRequestLine sets the method, the target and the version. It also accepts a bare percent sign
// in the path, as SRS does.
func parseRequestLine(r *http.Request, line string) (ok bool) {
	r.Method, line, _ = strings.Cut(line, " ")
	r.RequestURI, r.Proto, _ = strings.Cut(line, " ")
	r.ProtoMajor, r.ProtoMinor, ok = http.ParseHTTPVersion(r.Proto)
	if !ok || !isToken(r.Method) {
		return false
	}
	target := r.RequestURI
	path, _, _ := strings.Cut(target, "?")
	escaped := urltext.EscapeBarePercent(path)
	isBare := escaped != path && strings.HasPrefix(path, "/")
	if isBare {
		target = escaped + target[len(path):]
	}
	var err error
	r.URL, err = url.ParseRequestURI(target)
	if err != nil {
		return false
	}
	if isBare {
		r.URL.RawPath = path
	}
	return true
}

// bodyLength returns the length that a request announces, or -1 for chunks (RFC 9112 section 6.3).
func bodyLength(r *http.Request) (int64, error) {
	encodings := r.Header["Transfer-Encoding"]
	if len(encodings) > 0 && r.ProtoAtLeast(1, 1) {
		if len(encodings) > 1 || !strings.EqualFold(encodings[0], "chunked") {
			return 0, errEncoding
		}
		return -1, nil
	}
	lengths := r.Header["Content-Length"]
	if len(lengths) == 0 {
		return 0, nil
	}
	length, err := strconv.ParseUint(lengths[0], 10, 63)
	differ := slices.ContainsFunc(lengths, func(other string) bool { return other != lengths[0] })
	if err != nil || differ {
		return 0, errMalformed
	}
	return int64(length), nil
}
