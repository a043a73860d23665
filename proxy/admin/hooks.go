package admin

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"time"

	"srsx/lb"
	"srsx/proxy/origin/discovery"
	"srsx/proxy/transport/hostnet"
)

const (
	// hooksPath may be followed by the register token.
	hooksPath = "/api/v1/srs/hooks"
	// identifyTimeout is short, because the publisher waits for the hook's answer.
	identifyTimeout = 300 * time.Millisecond
)

// serveHook takes SRS's on_publish and on_unpublish. SRS refuses its publisher after any error, so
// only a wrong token or a malformed request gets one.
func (s *Server) serveHook(r *http.Request) (object, error) {
	var callback discovery.Callback
	_, hasToken, err := s.mayRegister(r)
	if err == nil {
		err = decode(r, &callback)
		*warningsOf(r) = nil // SRS sends many more keys
	}
	if err != nil {
		s.hookLog(r, err).WarnContext(r.Context(), "origin's hook refused")
		return nil, err
	}
	if !callback.IsOfPublisher() {
		return object{}, nil
	}
	id, err := s.senderOf(r, callback.Server, hasToken)
	if err == nil {
		err = s.finder.Notify(id, callback)
	}
	if err != nil {
		s.hookLog(r, err).WarnContext(r.Context(), "origin's hook ignored")
		*warningsOf(r) = []string{"ignored: " + err.Error()}
	}
	return object{}, nil
}

// hookLog returns the logger for a failed hook, which discards lines beyond the rate limit.
func (s *Server) hookLog(r *http.Request, err error) *slog.Logger {
	if !s.logLimit.Allow() {
		return slog.New(slog.DiscardHandler)
	}
	return s.config.Log.With("client", r.RemoteAddr, "err", printable(err.Error()))
}

var errUnknownSender = errors.New("no such origin is known at this address; register it, or add the register token and ?origin=ID to the URL")

// senderOf returns the origin that a hook comes from. Without a token, a caller speaks only for
// origins at its own address.
func (s *Server) senderOf(r *http.Request, server string, hasToken bool) (lb.OriginID, error) { //nolint:revive // the bool is state, not a mode
	if !hasToken && !s.hookRates.Of(addrOf(r)).Allow() {
		return "", errors.New("too many hooks from this address")
	}
	ctx, cancel := context.WithTimeout(r.Context(), identifyTimeout)
	defer cancel()
	from := registrant{addr: addrOf(r), local: comesFrom(r, hostnet.Has)}
	id, _ := s.resolveOrigin(r.URL.Query().Get("origin"))
	if !r.URL.Query().Has("origin") {
		id = s.originWithServerID(ctx, from, server)
	}
	if o, ok := s.config.Balancer.Origin(id); !ok || (!hasToken && !s.isCaller(ctx, from, o.Origin)) {
		return "", errUnknownSender
	}
	return id, nil
}

// originWithServerID also finds a static origin, whose id is not SRS's. It asks the origins at the
// caller's address. If none confirms the id, it takes the only one that gave no other id, or returns "".
func (s *Server) originWithServerID(ctx context.Context, from registrant, server string) lb.OriginID {
	if s.knows(lb.OriginID(server)) {
		return lb.OriginID(server)
	}
	key := refusalKey{from.addr, printable(server)}
	if id, _ := s.serverIDs.Get(key); s.knows(id) {
		return id
	}
	byServer := s.serverIDsAt(ctx, from)
	if ids := byServer[server]; len(ids) == 1 && server != "" {
		s.serverIDs.Add(key, ids[0])
		return ids[0]
	}
	if ids := byServer[""]; len(ids) == 1 {
		return ids[0]
	}
	return ""
}

// serverIDsAt groups the static origins at the caller's address by the server id in their API, or "".
func (s *Server) serverIDsAt(ctx context.Context, from registrant) map[string][]lb.OriginID {
	var mu sync.Mutex
	var wg sync.WaitGroup
	byServer := make(map[string][]lb.OriginID)
	for _, o := range s.config.Balancer.Origins() {
		if !o.Static {
			continue
		}
		wg.Go(func() {
			if s.isCaller(ctx, from, o.Origin) {
				listing, _ := s.finder.List(ctx, o.Origin)
				mu.Lock()
				defer mu.Unlock()
				byServer[listing.Server] = append(byServer[listing.Server], o.ID)
			}
		})
	}
	wg.Wait()
	return byServer
}

// isCaller reports whether a request comes from an origin's address, or from the one that registered it.
func (s *Server) isCaller(ctx context.Context, from registrant, o lb.Origin) bool {
	if s.callers.of(o.ID) == from.addr {
		return true
	}
	hosts := []string{o.IP}
	for _, e := range endpointsOf(o) {
		hosts = append(hosts, e.host)
	}
	return slices.ContainsFunc(slices.Compact(hosts), func(host string) bool {
		addrs, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", host) // only the configuration gives names
		return slices.ContainsFunc(addrs, func(addr netip.Addr) bool {
			return addr.Unmap() == from.addr || (from.local && hostnet.Has(addr.Unmap()))
		})
	})
}
