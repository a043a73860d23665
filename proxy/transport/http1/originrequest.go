package http1

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"

	"srsx/lb"
	"srsx/proxy/inet"
	"srsx/proxy/inet/urltext"
	"srsx/proxy/transport/hop"
	"srsx/proxy/transport/uplink"
)

var errUnsafeRequest = errors.New("encode request to origin: control character in its target or header")

// OriginRequest is a request to an origin, without a body. It can be sent again once its response is
// closed. After the first time, change it only by Timeout, Origin and ChangeExtension.
type OriginRequest struct {
	Method string   // default GET
	URL    *url.URL // path and query
	Host   string   // default: the origin's address
	Header Header   // without Host
	Close  bool     // the connection serves no further request

	Timeout time.Duration // for the response's head, and for each 16 KB of its body; not for Stream
	// Origin, if set, shortens that timeout to a second while the origin is down.
	Origin lb.OriginID

	wire     []byte   // encoded for URL.Host
	response Response // reused, to save allocations
}

// Forward returns a client's request with another query, and with the client's real address.
func (c *Client) Forward(r *Request, query string) *OriginRequest {
	const added = 6 // fields

	header := make(Header, 0, len(r.Header)+added)
	connection := strings.Join(r.Header["Connection"], ",")
	for name, values := range r.Header {
		if inet.IsHopByHop(name) || hasToken(connection, name) {
			continue
		}

		for _, value := range values {
			header.Add(name, value)
		}
	}

	if c.WithoutSecrets != nil {
		query = c.WithoutSecrets(query)
	}

	out := c.newRequest(r.URL, query, header, r.Field(hop.Header))
	out.Method = r.Method
	out.Host = r.Host
	c.Trusted.SetForwarded(headerEditor{&out.Header}, r.Request)
	if c.HidesClients {
		inet.HideClient(headerEditor{&out.Header})
	}

	return out
}

// headerEditor is a Header as an [inet.Header].
type headerEditor struct{ *Header }

func (h headerEditor) Del(name string) { h.Header.Del(name) }

// PullAgent is the User-Agent of [Client.Pull].
const PullAgent = "srsx"

// Pull returns a request that this peer makes for all viewers of a stream. The query cannot change
// its vhost or its path.
func (c *Client) Pull(stream lb.Stream, file *url.URL, query, hops string) *OriginRequest {
	query = urltext.PullQuery(query, stream.VHost)
	query = urltext.WithoutURLs(query)
	out := c.newRequest(file, query, Header{{"User-Agent", PullAgent}}, hops)
	if stream.VHost != lb.DefaultVHost {
		out.Host = stream.VHost
	}
	return out
}

func (c *Client) newRequest(file *url.URL, query string, header Header, hops string) *OriginRequest {
	header.Set("Accept-Encoding", "identity") // playlists are rewritten, and media is compressed
	header.Set(hop.Header, hop.Append(hops, c.NodeID))
	if c.OriginQuery != nil {
		query = c.OriginQuery(query)
	}
	target := &url.URL{Path: file.Path, RawPath: file.RawPath, RawQuery: query}
	// SRS decodes nothing, so the path must stay as it is written, unless that would end it early.
	if raw := file.RawPath; !strings.ContainsAny(raw, " \t?#\\") && !strings.HasPrefix(raw, "//") {
		target.Opaque = raw
	}
	return &OriginRequest{URL: target, Header: header, Timeout: c.Timeout}
}

// encode writes the head for an endpoint (RFC 9112 sections 3 and 5), unless it has done so before.
func (r *OriginRequest) encode(endpoint string) error {
	addr := uplink.Authority(endpoint)
	if len(r.wire) > 0 && (r.URL == nil || r.URL.Host == addr) {
		return nil
	}

	r.URL.Host = addr
	r.wire = r.wire[:0]

	host, err := hostField(cmp.Or(r.Host, addr))
	if err != nil {
		return fmt.Errorf("encode request to origin: %w", err)
	}

	target := r.URL.RequestURI()
	isUnsafe := func(f Field) bool { return hasControl(f.Value) }
	if hasControl(target) || strings.Contains(target, "\t") || slices.ContainsFunc(r.Header, isUnsafe) {
		return errUnsafeRequest
	}

	wire := append(slices.Grow(r.wire, 512), cmp.Or(r.Method, http.MethodGet)...)
	wire = append(append(append(wire, ' '), target...), " HTTP/1.1"...)
	wire = appendField(wire, "Host", host)
	if r.Close {
		wire = appendField(wire, "Connection", "close")
	}

	for _, f := range r.Header {
		announcesBody := f.Name == "Content-Length" || f.Name == "Transfer-Encoding" || f.Name == "Trailer"
		if !announcesBody && f.Name != "Host" {
			wire = appendField(wire, f.Name, f.Value)
		}
	}

	wire = append(wire, "\r\n\r\n"...)
	r.wire = wire
	return nil
}

// hostField returns a host in ASCII and without an IPv6 zone (RFC 6874 section 4), or "" for an invalid one.
func hostField(host string) (string, error) {
	host, err := httpguts.PunycodeHostPort(host)
	if err != nil || !httpguts.ValidHostHeader(host) {
		return "", err
	}

	end := max(strings.LastIndexByte(host, ']'), 0)
	if zone := strings.LastIndexByte(host[:end], '%'); zone >= 0 && host[0] == '[' {
		return host[:zone] + host[end:], nil
	}
	return host, nil
}

// ChangeExtension changes the end of the path of a request that may have been sent before. It returns false, and
// changes nothing, unless the path is written with the extension from.
func (r *OriginRequest) ChangeExtension(from, to string) bool {
	written, _, _ := strings.Cut(r.URL.RequestURI(), "?")
	if !strings.HasSuffix(written, from) {
		return false
	}

	for _, form := range []*string{&r.URL.Path, &r.URL.RawPath, &r.URL.Opaque} {
		if stem, hasExtension := strings.CutSuffix(*form, from); hasExtension {
			*form = stem + to
		}
	}
	r.wire = nil

	return true
}

// Encoded returns the request as [Client.Stream] has last sent it, which takes far less memory.
func (r *OriginRequest) Encoded() string { return string(r.wire) }

// Repeat returns a GET request from [OriginRequest.Encoded], for [Client.Stream] at any origin.
func Repeat(encoded string) *OriginRequest { return &OriginRequest{wire: []byte(encoded)} }
