package agent

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"

	"srsx/cluster/membership/gossip"
	clusterpeer "srsx/cluster/peer"
	"srsx/proxy/inet"
	"srsx/proxy/inet/hostnet"
)

// chooseAddress returns the host to advertise for listeners that are bound to all addresses. It
// fails if this peer must join other hosts and has no route to them.
func (a *agent) chooseAddress(ctx context.Context) (string, error) {
	c := a.config
	if c.Advertise != "" {
		return c.Advertise, nil
	}
	if !c.Clustered() {
		return defaultAddress().String(), nil
	}
	for _, listener := range []string{c.Cluster, c.Gossip} {
		if addr, ok := hostnet.Bound(listener); ok {
			return addr.String(), nil
		}
	}
	// A member stays on its cluster's network, even if the seeds are on another.
	for _, peer := range clusterpeer.SavedAddrs(a.dir) {
		if source, ok := hostnet.SourceTo(peer); ok && !hostnet.Has(peer) && source.IsPrivate() == peer.IsPrivate() {
			return source.String(), nil
		}
	}
	seeds, lookupErr := gossip.ResolveSeeds(ctx, slices.Concat(c.Join, c.RetryJoin))
	seeds = slices.DeleteFunc(seeds, netip.Addr.IsLoopback)
	for _, seed := range seeds {
		if source, ok := hostnet.SourceTo(seed); ok && !source.IsLoopback() {
			return source.String(), nil
		}
	}
	guess := defaultAddress()
	if len(seeds) > 0 && guess.IsLoopback() {
		return "", fmt.Errorf("no address of this host leads to %s: set -advertise to the address at which other peers reach this one", seeds[0])
	}
	if len(seeds) > 0 || lookupErr != nil || guess.IsLoopback() {
		a.log.WarnContext(ctx, "no route to other peers is known: set -advertise if they cannot reach this address", "addr", guess)
	}
	return guess.String(), nil
}

// defaultAddress returns this host's first private address, else its first public one, else
// loopback.
func defaultAddress() netip.Addr {
	addrs, _ := hostnet.Addrs()
	if len(addrs) == 0 {
		return hostnet.Loopback()
	}
	return addrs[max(0, slices.IndexFunc(addrs, netip.Addr.IsPrivate))]
}

// advertisedHost returns the host at which others reach a listener, given as host:port.
func (a *agent) advertisedHost(listener string) string {
	if addr, ok := hostnet.Bound(listener); ok && a.config.Advertise == "" {
		return addr.String()
	}
	return a.address
}

// port returns the port of a listener, or 0 if it is off.
func (a *agent) port(flag string) uint16 {
	if ln := a.tcp[flag]; ln != nil {
		return inet.AddrPortOf(ln.Addr()).Port()
	}
	if s := a.udp[flag]; s != nil {
		return s.Addr().Port()
	}
	return 0
}

func hostPort(host string, port uint16) string {
	return net.JoinHostPort(host, strconv.Itoa(int(port)))
}

// systemAddress returns the address at which others reach the system API, if it is on.
func (a *agent) systemAddress() string {
	if a.config.SystemAPI == "" {
		return ""
	}
	return hostPort(a.advertisedHost(a.config.SystemAPI), a.port("system-api"))
}

// mediaPorts returns the ports that edges pull from. An edge offers none.
func (a *agent) mediaPorts() gossip.Ports {
	if a.config.Role == "edge" {
		return gossip.Ports{}
	}
	return gossip.Ports{RTMP: a.port("rtmp"), HTTP: a.port("http"), API: a.port("api"), SRT: a.port("srt")}
}

// mediaHosts returns the addresses of the media listeners that differ from the advertised one.
func (a *agent) mediaHosts() gossip.Hosts {
	c := a.config
	advertised, err := netip.ParseAddr(a.address)
	if err != nil || !hostnet.Has(advertised) {
		return gossip.Hosts{} // a name or a NAT address, which covers all listeners
	}
	host := func(listener string) netip.Addr {
		if addr, ok := hostnet.Bound(listener); ok && addr != advertised {
			return addr
		}
		return netip.Addr{}
	}
	return gossip.Hosts{RTMP: host(c.RTMP), HTTP: host(c.HTTP), API: host(c.API), SRT: host(c.SRT)}
}

// consolePorts returns the listeners that the console plays from.
