package static

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"srsx/lb"
	"srsx/proxy/transport/uplink"
)

const (
	lookupTimeout = 2 * time.Second
	dialTimeout   = time.Second
)

// ConfiguredID returns the id of a static origin in the configuration. The replicas of a name share it.
func ConfiguredID(o lb.Origin) lb.OriginID { return cmp.Or(lb.OriginID(o.Incarnation.Server), o.ID) }

// ReplicaID returns the id of the origin at one address of a name.
func ReplicaID(configured lb.OriginID, address string) lb.OriginID {
	return configured + "@" + lb.OriginID(address)
}

// name is what DNS has said about the host of an entry.
type name struct {
	host   string       // empty: the entry has no name to follow
	v4, v6 []netip.Addr // sorted; a failed lookup leaves them
	sole   []netip.Addr // the addresses while it last stood for one server
	former []netip.Addr // what sole was before all of it was replaced, until that is registered
	err    error        // of the last lookup, or of one of its addresses
}

// nameOf returns the DNS name that all endpoints of an origin have, or "".
func nameOf(o lb.Origin) string {
	var hosts []string
	for _, endpoint := range slices.Concat(o.Endpoints.Lists()...) {
		_, host, _ := splitEndpoint(endpoint)
		hosts = append(hosts, host)
	}
	hosts = slices.Compact(hosts)
	if len(hosts) != 1 || strings.EqualFold(hosts[0], "localhost") {
		return ""
	}
	if _, err := netip.ParseAddr(hosts[0]); err == nil {
		return ""
	}
	return hosts[0]
}

// splitEndpoint returns the scheme with its "://", if there is one.
func splitEndpoint(endpoint string) (scheme, host, port string) {
	if before, rest, ok := strings.Cut(endpoint, "://"); ok {
		scheme = before + "://"
		endpoint = rest
	}
	host, port, _ = net.SplitHostPort(uplink.Address(endpoint)) // the configuration has checked it
	return scheme, host, port
}

// lookUp updates the names of entries, all at once.
func (k *Keeper) lookUp(ctx context.Context, entries []*entry) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	var lookups sync.WaitGroup
	for _, e := range entries {
		if e.name.host != "" {
			lookups.Go(func() { k.lookUpName(ctx, &e.name) })
		}
	}
	lookups.Wait()
}

// lookUpName asks for each family by itself, because a lookup of both hides the failure of one.
func (k *Keeper) lookUpName(ctx context.Context, n *name) {
	var v6 []netip.Addr
	var err6 error
	var second sync.WaitGroup
	second.Go(func() { v6, err6 = k.config.Lookup(ctx, "ip6", n.host) })
	v4, err4 := k.config.Lookup(ctx, "ip4", n.host)
	second.Wait()

	if err4 != nil && err6 != nil {
		n.err = err4
		return
	}
	n.err = nil
	n.v4 = updated(n.v4, v4, err4)
	n.v6 = updated(n.v6, v6, err6)
	if !n.isOneServer() {
		return
	}

	current := slices.Concat(n.v4, n.v6)
	if !slices.ContainsFunc(n.sole, func(addr netip.Addr) bool { return slices.Contains(current, addr) }) {
		n.former = n.sole
	}

	n.sole = current
}

// updated returns the addresses of a family after a lookup.
func updated(before, found []netip.Addr, err error) []netip.Addr {
	if failure, ok := errors.AsType[*net.DNSError](err); ok && !failure.IsNotFound {
		return before
	}
	addrs := make([]netip.Addr, len(found))
	for i, addr := range found {
		addrs[i] = addr.Unmap()
	}
	slices.SortFunc(addrs, netip.Addr.Compare)
	return slices.Compact(addrs)
}

func (n *name) isOneServer() bool { return len(n.v4) <= 1 && len(n.v6) <= 1 }

// wanted returns the origins that an entry stands for. members are those that the balancer has.
//
// A name with one server stays a name, which each peer resolves for itself at each dial. When a second
// server appears, the first keeps its id, and with that its streams. So does a server that loses
// the name while it runs. It is wanted once more, to get its address, and the leader then drains it.
func (k *Keeper) wanted(ctx context.Context, e *entry, members []lb.OriginStatus) (all []lb.Registration) {
	own := e.configured.Origin.ID
	hasReplicas := slices.ContainsFunc(members, func(o lb.OriginStatus) bool { return o.ID != own })
	former := k.formerServer(ctx, e, members)
	staysName := e.name.isOneServer() && !hasReplicas && len(former) == 0
	if e.name.host == "" || staysName {
		return []lb.Registration{e.configured}
	}
	ids := make(map[netip.Addr]lb.OriginID)
	hasNamed := false
	for _, o := range members {
		addr, err := netip.ParseAddr(o.IP)
		switch {
		case err != nil:
			hasNamed = true
		case ids[addr] != own:
			ids[addr] = o.ID
		}
	}
	addrs := slices.Concat(former, k.addresses(ctx, e, members))
	if hasNamed {
		keepOwnID(ids, own, addrs, slices.Concat(former, e.name.sole))
	}
	for _, addr := range addrs {
		r := at(e.configured, cmp.Or(ids[addr], ReplicaID(own, addr.String())), addr)
		refusal := k.config.CheckReplica(own, addr)
		e.name.err = cmp.Or(e.name.err, refusal)
		if refusal == nil && k.config.CheckNotSelf(r.Origin) == nil {
			all = append(all, r)
		}
	}
	return all
}

// formerServer returns the one address of a server that has just lost its name, if it still runs and
// may be in use. Otherwise it returns none. Another peer's DNS cache can still lead new streams there.
func (k *Keeper) formerServer(ctx context.Context, e *entry, members []lb.OriginStatus) []netip.Addr {
	isInUse := func(o lb.OriginStatus) bool {
		return o.IP == e.name.host && (o.Streams > 0 || !k.config.Group.IsSingle())
	}
	if !slices.ContainsFunc(members, isInUse) {
		return nil
	}

	for one := range slices.Chunk(e.name.former, 1) {
		if k.reachesAny(ctx, e, one) {
			return one
		}
	}

	return nil
}

// keepOwnID gives the configured id to an address without one, if possible to that of the sole server.
func keepOwnID(ids map[netip.Addr]lb.OriginID, own lb.OriginID, addrs, sole []netip.Addr) {
	for _, addr := range slices.Concat(sole, addrs) {
		if ids[addr] == "" && slices.Contains(addrs, addr) {
			ids[addr] = own
			return
		}
	}
}

// addresses returns one address for each server of a name. DNS does not say which IPv4 and IPv6
// addresses belong together, so all are of one family.
func (k *Keeper) addresses(ctx context.Context, e *entry, members []lb.OriginStatus) []netip.Addr {
	n := &e.name
	var inUse []netip.Addr // without the retired ones
	var working netip.Addr
	for _, o := range members {
		addr, err := netip.ParseAddr(o.IP)
		if err != nil || isRetired(o.Origin) {
			continue
		}
		inUse = append(inUse, addr)
		if o.State != lb.Down {
			working = addr
		}
	}
	switch {
	case len(n.v4)+len(n.v6) == 0: // no lookup has succeeded
		return inUse
	case len(n.v6) == 0, working.Is4() && len(n.v4) > 0:
		return n.v4
	case len(n.v4) == 0, working.Is6():
		return n.v6
	}
	first := n.v4
	second := n.v6
	if len(second) > len(first) {
		first, second = second, first
	}
	if !k.reachesAny(ctx, e, first) && k.reachesAny(ctx, e, second) {
		return second
	}
	return first
}

func (k *Keeper) reachesAny(ctx context.Context, e *entry, addrs []netip.Addr) bool {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	_, _, port := splitEndpoint(e.configured.Origin.Endpoints.RTMP[0])
	failures := make([]error, len(addrs))
	var dials sync.WaitGroup
	for i, addr := range addrs {
		dials.Go(func() { failures[i] = k.config.CheckPort(ctx, net.JoinHostPort(addr.String(), port)) })
	}
	dials.Wait()
	return slices.Contains(failures, nil)
}

// at returns the registration of the replica at an address. Its device id is the configured id, so the
// settings of the entry apply to it.
func at(configured lb.Registration, id lb.OriginID, addr netip.Addr) lb.Registration {
	pin := func(endpoints []string) (pinned []string) {
		for _, endpoint := range endpoints {
			scheme, _, _ := splitEndpoint(endpoint)
			pinned = append(pinned, scheme+uplink.At(strings.TrimPrefix(endpoint, scheme), addr.String()))
		}
		return pinned
	}
	r := configured
	named := configured.Origin.Endpoints
	r.Origin.ID = id
	r.Origin.DeviceID = string(configured.Origin.ID)
	r.Origin.IP = addr.String()
	r.Origin.Endpoints = lb.EndpointsFrom(func(p lb.Protocol) []string { return pin(named.Of(p)) })
	return r
}
