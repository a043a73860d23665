package main

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"

	"srsx/cluster/gossip"
	clusterpeer "srsx/cluster/peer"
	"srsx/proxy/hostnet"
	"srsx/proxy/identify"
)

// chooseAddress returns the host at which other peers reach the listeners that are open on
// all addresses. It fails when this peer is to join other hosts and has no address for them.
func (a *agent) chooseAddress(ctx context.Context) (string, error) {
	c := &a.config
	if c.advertise != "" {
		return c.advertise, nil
	}
	if !c.clustered() {
		return defaultAddress().String(), nil
	}
	for _, listener := range []string{c.cluster, c.gossip} {
		if addr, ok := hostnet.Bound(listener); ok {
			return addr.String(), nil
		}
	}
	// A member stays on the network that its cluster uses, whichever the seeds name.
	for _, peer := range clusterpeer.RememberedAddrs(a.dir) {
		if source, ok := hostnet.SourceTo(peer); ok && !hostnet.Has(peer) && source.IsPrivate() == peer.IsPrivate() {
			return source.String(), nil
		}
	}
	seeds, lookupErr := gossip.ResolveSeeds(ctx, slices.Concat(c.join, c.retryJoin))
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

// defaultAddress is the first private address of this host, else the first public one, else
// loopback.
func defaultAddress() netip.Addr {
	addrs, _ := hostnet.Addrs()
	if len(addrs) == 0 {
		return hostnet.Loopback()
	}
	return addrs[max(0, slices.IndexFunc(addrs, netip.Addr.IsPrivate))]
}

// advertisedHost is the host at which others reach a listener at host:port.
func (a *agent) advertisedHost(listener string) string {
	if addr, ok := hostnet.Bound(listener); ok && a.config.advertise == "" {
		return addr.String()
	}
	return a.address
}

// systemAddress is where others reach the system API of this peer.
func (a *agent) systemAddress() string {
	ln := a.control["system-api"]
	if ln == nil {
		return ""
	}
	return net.JoinHostPort(a.advertisedHost(a.config.systemAPI), strconv.Itoa(int(identify.AddrPortOf(ln.Addr()).Port())))
}

// mediaHosts are the media listeners that edges do not find at the host of the cluster port.
func (a *agent) mediaHosts() gossip.Hosts {
	c := &a.config
	advertised, err := netip.ParseAddr(a.address)
	if err != nil || !hostnet.Has(advertised) {
		return gossip.Hosts{} // behind NAT, or a name: -advertise leads to all of them
	}
	host := func(listener string) netip.Addr {
		if addr, ok := hostnet.Bound(listener); ok && addr != advertised {
			return addr
		}
		return netip.Addr{}
	}
	return gossip.Hosts{RTMP: host(c.rtmp), HTTP: host(c.http), API: host(c.api), SRT: host(c.srt)}
}

// candidates are the configured addresses of -rtc. Without any, each request finds its own.
func (c *config) candidates() []string {
	if len(c.rtcCandidates) > 0 || c.advertise == "" {
		return c.rtcCandidates
	}
	if bound, ok := hostnet.Bound(c.rtc); ok {
		return []string{c.advertise, bound.String()}
	}
	return []string{c.advertise}
}
