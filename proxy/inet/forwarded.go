package inet

import (
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
)

// PeerOf returns the remote address of a request, after any PROXY header.
func PeerOf(r *http.Request) netip.AddrPort {
	peer, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil {
		return netip.AddrPort{}
	}
	return netip.AddrPortFrom(peer.Addr().Unmap(), peer.Port())
}

// ClientOf returns the address that hooks, limits, logs and the origin see for an HTTP
// request. n are the trusted proxies. The port is 0 if a header named the client. If that name is
// unreadable, the address is 0.0.0.0. So it is behind a web server on this host that is not trusted, because
// a rule for this host must not admit that server's clients. If that server calls by IPv6, the address is ::.
func (n Networks) ClientOf(r *http.Request) netip.AddrPort {
	peer := PeerOf(r)
	if hops := n.trustedHops(r.Header, peer.Addr()); len(hops) > 0 {
		return netip.AddrPortFrom(hops[0], 0)
	}

	isUntrustedLocally := peer.Addr().IsLoopback() && !n.Contains(peer.Addr())
	switch {
	case !isUntrustedLocally || !IsForwarded(r):
		return peer
	case peer.Addr().Is6():
		return netip.AddrPortFrom(netip.IPv6Unspecified(), 0)
	default:
		return netip.AddrPortFrom(netip.IPv4Unspecified(), 0)
	}
}

// CallerOf is [Networks.ClientOf] for a caller whose address gives it a right. It fails closed: if a request was
// forwarded and no trusted proxy names the client, the address is 0.0.0.0, and not that of the proxy.
func (n Networks) CallerOf(r *http.Request) netip.AddrPort {
	client := n.ClientOf(r)
	if IsForwarded(r) && client == PeerOf(r) {
		return netip.AddrPortFrom(netip.IPv4Unspecified(), 0)
	}

	return client
}

// trustedHops returns the client and the trusted proxies between it and peer, the address
// that connected. Each proxy appends to the header, so it is read from the right up to the
// first address that is not trusted. The client may have written all that is left of it.
func (n Networks) trustedHops(h http.Header, peer netip.Addr) (hops []netip.Addr) {
	if !n.Contains(peer) {
		return nil
	}
	for _, node := range slices.Backward(forwardedNodes(h, peer)) {
		addr, ok := parseNode(node)
		if !ok {
			hops = append(hops, netip.IPv4Unspecified()) // the client must not get the rights of its proxy
			break
		}
		hops = append(hops, addr)
		if !n.Contains(addr) {
			break
		}
	}
	slices.Reverse(hops)
	return hops
}

// forwardedNodes returns the entries of X-Forwarded-For, else Forwarded, else X-Real-IP.
// Only one header counts: a proxy passes the others on as the client wrote them.
func forwardedNodes(h http.Header, peer netip.Addr) []string {
	if lines := h["X-Forwarded-For"]; len(lines) > 0 {
		// HAProxy adds a line of its own. If that names HAProxy's own address, the client came
		// from that host or through a tunnel that ends there, and wrote the other lines itself.
		last := lines[len(lines)-1:]
		if addr, ok := parseNode(last[0]); ok && addr == peer {
			return last
		}
		return listElements(lines)
	}
	if nodes := listElements(h["Forwarded"]); len(nodes) > 0 {
		for i, element := range nodes {
			nodes[i] = forwardedFor(element)
		}
		return nodes
	}
	return listElements(h["X-Real-Ip"])
}

// listElements splits header lines at commas (RFC 9110 section 5.6.1). It ignores quotes:
// one that the client leaves open must not swallow what a proxy appends.
func listElements(lines []string) []string {
	return strings.FieldsFunc(strings.Join(lines, ","), func(r rune) bool { return r == ',' })
}

// forwardedFor returns the last "for" of one element of Forwarded (RFC 7239 section 4).
func forwardedFor(element string) (node string) {
	for pair := range strings.SplitSeq(element, ";") {
		if name, value, _ := strings.Cut(strings.TrimSpace(pair), "="); strings.EqualFold(name, "for") {
			node = strings.Trim(value, `"`)
		}
	}
	return node
}

// parseNode reads an address as proxies write it: some add the port.
func parseNode(text string) (netip.Addr, bool) {
	text = strings.TrimSpace(text)
	if host, _, err := net.SplitHostPort(text); err == nil {
		text = host
	}
	addr, err := netip.ParseAddr(strings.Trim(text, "[]"))
	return addr.Unmap().WithZone(""), err == nil
}

// Header is the header of a request to an origin, such as an [http.Header].
type Header interface {
	Get(name string) string
	Set(name, value string)
	Del(name string)
}

// SetForwarded writes the client's address into h, the header of the request to the origin
// that r becomes. Each list begins with [Networks.ClientOf], since SRS reads the first entry.
func (n Networks) SetForwarded(h Header, r *http.Request) {
	peer := PeerOf(r).Addr()
	isTrusted := n.Contains(peer)
	if !isTrusted {
		h.Del("Forwarded")
		h.Del("X-Forwarded-Host")
		h.Del("X-Forwarded-Proto")
	}
	hops := append(n.trustedHops(r.Header, peer), peer)
	hops[0] = n.ClientOf(r).Addr()
	list := joinHops(hops, netip.Addr.String)
	client, _, _ := strings.Cut(list, ",")
	h.Set("X-Real-Ip", client)
	h.Set("X-Forwarded-For", list)
	if isTrusted && len(r.Header["Forwarded"]) > 0 {
		h.Set("Forwarded", joinHops(hops, func(addr netip.Addr) string { return "for=" + forwardedNode(addr) }))
	}
	scheme := "http"
	if r.TLS != nil {
		scheme = "https"
	}
	setDefault(h, "X-Forwarded-Host", r.Host)
	setDefault(h, "X-Forwarded-Proto", scheme)
}

// HideClient removes the client's address from the header of a request to an origin.
func HideClient(h Header) {
	h.Del("X-Real-Ip")
	h.Del("X-Forwarded-For")
	h.Del("Forwarded")
}

func joinHops(hops []netip.Addr, format func(netip.Addr) string) string {
	texts := make([]string, len(hops))
	for i, hop := range hops {
		texts[i] = format(hop)
	}
	return strings.Join(texts, ", ")
}

// IsForwarded reports whether a request says that it has passed an HTTP proxy.
func IsForwarded(r *http.Request) bool {
	return slices.ContainsFunc([]string{"X-Forwarded-For", "X-Real-Ip", "Forwarded", "X-Forwarded-Host"},
		func(name string) bool { return len(r.Header[name]) > 0 })
}

func setDefault(h Header, name, value string) {
	if h.Get(name) == "" {
		h.Set(name, value)
	}
}

// forwardedNode formats an address as in RFC 7239 section 6.
func forwardedNode(addr netip.Addr) string {
	if addr.Is4() {
		return addr.String()
	}
	return `"[` + addr.String() + `]"`
}

// hopByHop are the headers of one connection (RFC 9110 section 7.6.1).
var hopByHop = []string{ //nolint:gochecknoglobals // a constant list
	"Connection", "Proxy-Connection", "Keep-Alive", "Proxy-Authenticate", "Proxy-Authorization",
	"Te", "Trailer", "Transfer-Encoding", "Upgrade",
}

// IsHopByHop reports whether a header always concerns one connection only. The name must be in canonical form.
func IsHopByHop(name string) bool { return slices.Contains(hopByHop, name) }

// DropHopByHop removes the headers that concern one connection only.
func DropHopByHop(h http.Header) {
	for _, list := range h["Connection"] {
		for name := range strings.SplitSeq(list, ",") {
			h.Del(strings.TrimSpace(name))
		}
	}
	for _, name := range hopByHop {
		h.Del(name)
	}
}

// RevealsAddress reports whether text contains origin, a host:port. The host alone also counts,
// unless it is a loopback address or a name without dots.
func RevealsAddress(text, origin string) bool {
	if strings.Contains(text, origin) {
		return true
	}
	host, _, err := net.SplitHostPort(origin)
	if err != nil {
		return false
	}
	addr, err := netip.ParseAddr(host)
	isBareName := err != nil && !strings.Contains(host, ".")
	if isBareName || addr.IsLoopback() {
		return false
	}
	return strings.Contains(text, host)
}
