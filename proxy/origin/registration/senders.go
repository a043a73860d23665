package registration

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"

	"srsx/lb"
	"srsx/proxy/inet/hostnet"
	"srsx/proxy/lru"
	"srsx/proxy/origin/discovery"
)

const maxServerIDs = 4096

// Senders finds the origin that a hook comes from. It is safe for concurrent use.
type Senders struct {
	registrar *Registrar
	finder    *discovery.Finder
	serverIDs lru.Cache[senderKey, lb.OriginID] // static origins, by their hooks' address and server id
}

// NewSenders uses finder to ask static origins for their server ids.
func NewSenders(registrar *Registrar, finder *discovery.Finder) *Senders {
	return &Senders{registrar, finder, lru.New[senderKey, lb.OriginID](maxServerIDs)}
}

// SpeaksFor reports whether a caller may send the hooks of an origin. Without a token, it speaks only
// for origins at its own address.
func (s *Senders) SpeaksFor(ctx context.Context, from Caller, id lb.OriginID) bool {
	o, ok := s.registrar.balancer.Origin(id)
	if !ok {
		return false
	}
	return from.HasToken || s.isCaller(ctx, from, o.Origin)
}

// WithServerID returns the origin with one of SRS's server ids. A static origin has another id, so it
// asks the static origins at the caller's address. If none confirms the id, it takes the only one that
// gave no other id, or returns "".
func (s *Senders) WithServerID(ctx context.Context, from Caller, server string) lb.OriginID {
	if s.knows(lb.OriginID(server)) {
		return lb.OriginID(server)
	}
	key := senderKey{from.Addr, Printable(server)}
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
func (s *Senders) serverIDsAt(ctx context.Context, from Caller) map[string][]lb.OriginID {
	var mu sync.Mutex
	var wg sync.WaitGroup
	byServer := make(map[string][]lb.OriginID)
	for _, o := range s.registrar.balancer.Origins() {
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
func (s *Senders) isCaller(ctx context.Context, from Caller, o lb.Origin) bool {
	if s.registrar.callerOf(o.ID) == from.Addr {
		return true
	}
	hosts := []string{o.IP}
	for _, e := range endpointsOf(o) {
		hosts = append(hosts, e.host)
	}
	return slices.ContainsFunc(slices.Compact(hosts), func(host string) bool {
		addrs, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", host) // only the configuration gives names
		return slices.ContainsFunc(addrs, func(addr netip.Addr) bool {
			bothOnThisHost := from.Local && hostnet.Has(addr.Unmap())
			return addr.Unmap() == from.Addr || bothOnThisHost
		})
	})
}

func (s *Senders) knows(id lb.OriginID) bool {
	_, ok := s.registrar.balancer.Origin(id)
	return ok
}
