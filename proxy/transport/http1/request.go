package http1

import (
	"bufio"
	"bytes"
	"net/http"
	"net/netip"
	"slices"
	"strings"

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

// nextRequest takes a request from the input buffer. It returns nil while that is incomplete.
func (c *clientConn) nextRequest() (*Request, error) {
	head, err := c.scanHead()
	if head == "" {
		return nil, err
	}
	request, err := c.newRequest(head)
	if err != nil {
		return nil, err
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
