package webrtc

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"time"

	"srsx/proxy/hostnet"
	"srsx/proxy/identify"
	"srsx/proxy/webrtc/sdp"
)

// maxDiscovered bounds the addresses of a name, and those of this host, in one answer: a
// client checks each pair of addresses in turn.
const maxDiscovered = 8

// candidatesFor returns the candidates for the answer to a request: the configured ones, else
// the address that the client used and those of this host, as SRS offers them.
func (s *Server) candidatesFor(ctx context.Context, r *http.Request) ([]sdp.Candidate, error) {
	c := s.candidates
	if len(c.hosts) > 0 {
		return c.list(ctx)
	}
	var list []netip.AddrPort
	for _, addr := range s.discover(ctx, r) {
		list = append(list, netip.AddrPortFrom(addr, c.port))
	}
	if len(list) == 0 {
		return nil, fmt.Errorf("%w: set -rtc-candidate", errCandidates)
	}
	return c.byTransport(list), nil
}

// discover returns where a client may reach the media port, the most likely address first.
// An address may come twice.
func (s *Server) discover(ctx context.Context, r *http.Request) []netip.Addr {
	bound, client := s.config.Bound, s.config.Trusted.ClientOf(r).Addr()
	if bound.IsLoopback() {
		return []netip.Addr{bound}
	}
	addrs := s.candidates.ofHostHeader(ctx, r.Host, client)
	if bound.IsValid() { // an address that this host lacks may lead to it through NAT
		return append([]netip.Addr{bound}, slices.DeleteFunc(addrs, hostnet.Has)...)
	}
	conn, _ := ctx.Value(http.LocalAddrContextKey).(net.Addr)
	if local := identify.AddrPortOf(conn).Addr(); local.IsGlobalUnicast() || local.IsLoopback() && client.IsLoopback() {
		addrs = append(addrs, local)
	}
	addrs = append(addrs, s.candidates.ofThisHost()...)
	// Loopback goes last: srs-bench tries the first candidate only, and cannot reach loopback.
	return append(slices.DeleteFunc(slices.Clone(addrs), netip.Addr.IsLoopback), addrs...)
}

// ofHostHeader returns the addresses that a Host header means. A name that does not resolve
// has none. A client on the Internet gets no private address of a name: it could read an
// internal DNS that way.
func (c *candidates) ofHostHeader(ctx context.Context, header string, client netip.Addr) (addrs []netip.Addr) {
	const maxName, lookupTimeout = 253, 500 * time.Millisecond
	host, _, err := ParseCandidate((&url.URL{Host: header}).Hostname())
	if err != nil || len(host) > maxName {
		return nil
	}
	if addr, notLiteral := netip.ParseAddr(host); notLiteral == nil {
		return []netip.Addr{addr.Unmap()}
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lookupTimeout) // other clients use the result
	defer cancel()
	found, err := c.addrs(ctx, host)
	if err != nil {
		c.remember(host, found) // the next clients do not wait for it again
	}
	for _, addr := range found[:min(len(found), maxDiscovered)] {
		if addr = addr.Unmap(); usable(addr) == nil && (isPublic(addr) || !isPublic(client)) {
			addrs = append(addrs, addr)
		}
	}
	return addrs
}

func isPublic(addr netip.Addr) bool { return addr.IsGlobalUnicast() && !addr.IsPrivate() }

// ofThisHost returns the addresses of this host. The caller must not change them.
func (c *candidates) ofThisHost() []netip.Addr {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now := time.Now(); now.After(c.own.until) {
		addrs := slices.Concat(hostnet.Addrs())
		c.own = resolved{addrs[:min(len(addrs), maxDiscovered)], now.Add(resolvedTime)}
	}
	return c.own.addrs
}
