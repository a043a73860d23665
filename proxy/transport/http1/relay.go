package http1

import (
	"cmp"
	"errors"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/transport/cors"
	"srsx/proxy/transport/uplink"
)

// Relay sends an origin's response on as it arrives.
func (w *Writer) Relay(r *Response) error {
	w.Status = r.Status
	w.Length = r.Length
	w.Header = r.AppendHeader(w.Header)
	if n := min(int64(r.conn.in.Buffered()), r.left); n > 0 {
		if err := w.fill(r, int(n)); err != nil && !errors.Is(err, io.EOF) {
			return err
		}
	}
	// The head goes out now: the origin may have no media yet, and a player would give up.
	if err := w.Flush(); err != nil {
		return err
	}
	return w.relayBody(r)
}

// Copy sends a body and flushes after each read.
func (w *Writer) Copy(body io.Reader) error {
	for {
		readErr := w.fill(body, bufferSize)
		if err := w.Flush(); err != nil || errors.Is(readErr, io.EOF) {
			return err
		}
		if readErr != nil {
			return readErr
		}
	}
}

// fill buffers one read of at most limit bytes.
func (w *Writer) fill(from io.Reader, limit int) error {
	w.body = slices.Grow(w.body, limit)
	n, err := from.Read(w.AvailableBuffer()[:limit])
	w.body = w.body[:len(w.body)+n]
	return err
}

// RelayError sends an origin's error status on, with its page unless that reveals the origin.
func (w *Writer) RelayError(r *Response) {
	const maxPage = 64 << 10 // bytes
	page, err := io.ReadAll(io.LimitReader(r, maxPage+1))
	if err != nil || len(page) > maxPage || strings.Contains(string(page), r.conn.secret) {
		w.Refuse(OriginRefusal(r.Status))
		return
	}
	w.Status = r.Status
	w.Length = r.Length
	w.Header = r.AppendHeader(w.Header)
	w.Session = nil      // an error page is no media
	_, _ = w.Write(page) // a failure closes the connection
}

// OriginRefusal is what a client gets in place of an origin's error page.
func OriginRefusal(status int) error {
	return proxy.Refusal{Status: status, Reason: "the origin refused: " + http.StatusText(status)}
}

// StatusError is the reason of a session that ends with an origin's error status.
type StatusError = proxy.StatusError

// AppendHeader appends the fields that a client may see: none that is hop-by-hop (RFC 9110
// section 7.6.1) or reveals the origin. The response must be open.
func (r *Response) AppendHeader(to Header) Header {
	for _, f := range r.Header {
		switch f.Name {
		case "Connection", "Keep-Alive", "Proxy-Connection", "Proxy-Authenticate", "Proxy-Authorization",
			"Te", "Trailer", "Transfer-Encoding", "Upgrade", "Content-Length",
			"Server", "Via", "X-Powered-By", "Alt-Svc":
			continue
		case "Location", "Content-Location":
			f.Value = r.hideOrigin(f.Value)
		}
		reveals := strings.Contains(f.Value, r.conn.secret) && (f.Name != cors.AllowOrigin || f.Value != r.request.Header.Get("Origin"))
		if !reveals && !hasToken(r.connection, f.Name) {
			to = append(to, f)
		}
	}
	return to
}

// hideOrigin makes a URL relative if it leads to this peer or to any registered origin.
func (r *Response) hideOrigin(location string) string {
	u, err := url.Parse(location)
	if err != nil || u.Host == "" {
		return location
	}
	isOurs := strings.EqualFold(u.Host, r.request.Host) || HasHost(u, r.conn.addr) ||
		slices.ContainsFunc(r.conn.client.Origins.Origins(), func(o lb.OriginStatus) bool {
			return HasHost(u, o.Endpoints.HTTP...)
		})
	if !isOurs {
		return location
	}
	u.Scheme = ""
	u.Host = ""
	u.User = nil
	return u.String()
}

// HasHost reports whether an HTTP URL leads to one of the hosts or endpoints. Default ports may be left out.
func HasHost(u *url.URL, hosts ...string) bool {
	defaultPort := "80"
	switch u.Scheme {
	case "", "http":
	case "https":
		defaultPort = "443"
	default:
		return false
	}
	leadsTo := func(host string) bool {
		other := url.URL{Host: host}
		return strings.EqualFold(u.Hostname(), other.Hostname()) &&
			cmp.Or(u.Port(), defaultPort) == cmp.Or(other.Port(), defaultPort)
	}

	return slices.ContainsFunc(hosts, func(host string) bool { return leadsTo(uplink.Address(host)) || leadsTo(uplink.Authority(host)) })
}
