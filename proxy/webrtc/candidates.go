package webrtc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"time"

	"srsx/proxy/inet"
	"srsx/proxy/inet/hostnet"
	"srsx/proxy/lru"
	"srsx/proxy/webrtc/sdp"
)

const maxName = 253 // bytes of a host name

var validHostname = regexp.MustCompile(`^[a-zA-Z0-9._-]+$`)

// candidates finds the addresses at which clients reach this peer's media port.
type candidates struct {
	hosts   []hostPort
	port    uint16
	resolve func(ctx context.Context, host string) ([]netip.Addr, error)
	names   lru.Cache[string, resolved]

	mu  sync.Mutex
	own resolved // guarded by mu; the addresses of this host
}

type hostPort struct {
	host string
	port uint16
}

type resolved struct {
	addrs []netip.Addr
	until time.Time
}

// ParseCandidate parses an IP address or host name with an optional port, which defaults to 0.
func ParseCandidate(text string) (host string, port uint16, err error) {
	host, number, noPort := net.SplitHostPort(text)
	if noPort != nil {
		host = text
	}
	if number != "" {
		n, err := strconv.ParseUint(number, 10, 16)
		if err != nil || n == 0 {
			return "", 0, fmt.Errorf("%q has no valid port", text)
		}
		port = uint16(n)
	}
	if addr, err := netip.ParseAddr(host); err == nil {
		return addr.String(), port, usable(addr)
	}
	if !validHostname.MatchString(host) {
		return "", 0, fmt.Errorf("%q is neither an address nor a host name", text)
	}
	return host, port, nil
}

func usable(addr netip.Addr) error {
	if addr.IsUnspecified() || addr.IsMulticast() || addr.Zone() != "" {
		return fmt.Errorf("%s is not an address that clients can reach", addr)
	}
	return nil
}

// newCandidates skips texts that ParseCandidate rejects.
func newCandidates(texts []string, port uint16) *candidates {
	const maxNames = 1024 // clients choose them
	c := &candidates{port: port, names: lru.New[string, resolved](maxNames), resolve: func(ctx context.Context, host string) ([]netip.Addr, error) {
		return net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	}}
	for _, text := range texts {
		if host, own, err := ParseCandidate(text); err == nil {
			c.hosts = append(c.hosts, hostPort{host, cmp.Or(own, port)})
		}
	}
	return c
}

// list resolves the configured candidates, in order.
func (c *candidates) list(ctx context.Context) ([]sdp.Candidate, error) {
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	var list []netip.AddrPort
	var failed []error
	for _, h := range c.hosts {
		addrs, err := c.addrs(ctx, h.host)
		if err != nil {
			failed = append(failed, err)
		}
		for _, addr := range addrs {
			list = append(list, netip.AddrPortFrom(addr.Unmap(), h.port))
		}
	}
	if len(list) == 0 {
		return nil, fmt.Errorf("%w: %w", errCandidates, errors.Join(failed...))
	}
	return byTransport(list), nil
}

// localAddr returns the address of this host at which a request has arrived, or zero.
func localAddr(ctx context.Context) netip.Addr {
	conn, _ := ctx.Value(http.LocalAddrContextKey).(net.Addr)

	return inet.AddrPortOf(conn).Addr()
}

// reachedFirst moves the entry for the address that a client has reached to the front, if there is one. The others may
// belong to hosts that are off, and ffmpeg tries only the first candidate. It does not change list.
func reachedFirst[T any](list []T, isReached func(T) bool) []T {
	at := slices.IndexFunc(list, isReached)
	if at <= 0 {
		return list
	}

	return slices.Concat(list[at:at+1], list[:at], list[at+1:])
}

// byTransport lists each address once for UDP, then once for TCP.
func byTransport(addrs []netip.AddrPort) (list []sdp.Candidate) {
	for i, addr := range addrs {
		if !slices.Contains(addrs[:i], addr) {
			list = append(list, sdp.Candidate{Addr: addr})
		}
	}
	for _, udp := range list {
		list = append(list, sdp.Candidate{Addr: udp.Addr, TCP: true})
	}
	return list
}

// addrs resolves a host through the cache. On failure it also returns the stale addresses.
func (c *candidates) addrs(ctx context.Context, host string) ([]netip.Addr, error) {
	if addr, err := netip.ParseAddr(host); err == nil {
		return []netip.Addr{addr}, nil
	}
	known, _ := c.names.Get(host)
	now := time.Now()
	if now.Before(known.until) {
		return known.addrs, nil
	}
	addrs, err := c.resolve(ctx, host)
	if err != nil {
		return known.addrs, err
	}
	c.remember(host, addrs)
	return addrs, nil
}

func (c *candidates) remember(host string, addrs []netip.Addr) {
	c.names.Add(host, resolved{addrs, time.Now().Add(resolvedTTL)})
}

// maxDiscovered bounds the addresses per name and per host, because a client checks every pair.
const maxDiscovered = 8

// requestedCandidate returns the host[:port] of SRS's parameter eip or candidate, if it is valid.
func requestedCandidate(r *http.Request) string {
	query := r.URL.Query()
	text := cmp.Or(query.Get("eip"), query.Get("candidate"))
	if host, _, err := ParseCandidate(text); err != nil || len(host) > maxName {
		return ""
	}
	return text
}

// candidatesFor returns the candidates for the answer to a request. One that the client requested
// comes first. Only that client sends packets to it.
func (s *Server) candidatesFor(ctx context.Context, r *http.Request) ([]sdp.Candidate, error) {
	own, err := s.ownCandidates(ctx, r)
	host, port, _ := ParseCandidate(requestedCandidate(r))
	var list []netip.AddrPort
	for _, addr := range s.candidates.ofHostHeader(ctx, net.JoinHostPort(host, ""), s.config.Trusted.ClientOf(r).Addr()) {
		list = append(list, netip.AddrPortFrom(addr, cmp.Or(port, s.candidates.port)))
	}
	if len(list) == 0 {
		return own, err
	}
	for _, c := range own {
		list = append(list, c.Addr)
	}
	return byTransport(list), nil
}

// ownCandidates returns the configured candidates, else the address that the client used and those
// of this host, as SRS offers them.
func (s *Server) ownCandidates(ctx context.Context, r *http.Request) ([]sdp.Candidate, error) {
	c := s.candidates
	if len(c.hosts) > 0 {
		return s.configured(ctx, r)
	}
	var list []netip.AddrPort
	for _, addr := range s.discover(ctx, r) {
		list = append(list, netip.AddrPortFrom(addr, c.port))
	}
	if len(list) == 0 {
		return nil, fmt.Errorf("%w: set -rtc-candidate", errCandidates)
	}
	return byTransport(list), nil
}

// configured returns the configured candidates. Behind NAT they keep their order, because the client has not
// called the address at which its request arrives.
func (s *Server) configured(ctx context.Context, r *http.Request) ([]sdp.Candidate, error) {
	list, err := s.candidates.list(ctx)
	local := localAddr(ctx)
	client := s.config.Trusted.ClientOf(r).Addr()

	return reachedFirst(list, func(c sdp.Candidate) bool {
		return c.Addr.Addr() == local && !local.IsLoopback() && slices.Contains(s.candidates.ofHostHeader(ctx, r.Host, client), local)
	}), err
}

// discover returns where a client may reach the media port, the most likely address first.
// An address may come twice.
func (s *Server) discover(ctx context.Context, r *http.Request) []netip.Addr {
	bound := s.config.Bound
	client := s.config.Trusted.ClientOf(r).Addr()
	if bound.IsLoopback() {
		return []netip.Addr{bound}
	}
	addrs := s.candidates.ofHostHeader(ctx, r.Host, client)
	if bound.IsValid() { // an address that this host lacks may lead to it through NAT
		return append([]netip.Addr{bound}, slices.DeleteFunc(addrs, hostnet.Has)...)
	}
	local := localAddr(ctx)
	bothAreLoopback := local.IsLoopback() && client.IsLoopback()
	if local.IsGlobalUnicast() || bothAreLoopback {
		addrs = append(addrs, local)
	}
	addrs = append(addrs, s.candidates.ofThisHost()...)
	// Loopback goes last: srs-bench tries the first candidate only, and cannot reach loopback.
	return append(slices.DeleteFunc(slices.Clone(addrs), netip.Addr.IsLoopback), addrs...)
}

// ofHostHeader resolves a Host header. A public client gets no private addresses, which would let
// it read internal DNS.
func (c *candidates) ofHostHeader(ctx context.Context, header string, client netip.Addr) (addrs []netip.Addr) {
	const lookupTimeout = 500 * time.Millisecond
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
		c.remember(host, found) // cache the failure, so that later clients do not wait
	}
	local := localAddr(ctx)
	found = reachedFirst(found, func(addr netip.Addr) bool { return addr.Unmap() == local })
	for _, addr := range found[:min(len(found), maxDiscovered)] {
		addr = addr.Unmap()
		if usable(addr) == nil && (isPublic(addr) || !isPublic(client)) {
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
		c.own = resolved{addrs[:min(len(addrs), maxDiscovered)], now.Add(resolvedTTL)}
	}
	return c.own.addrs
}
