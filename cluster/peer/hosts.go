package peer

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"time"

	"srsx/cluster/transport/port"
)

// Without a cluster key, gossip decides which hosts may take part. This file connects the cluster port to it.

// RefusedHosts returns the hosts that were recently refused because they have no key and are not listed.
func (p *Peer) RefusedHosts() []netip.Addr { return p.gossip.RefusedHosts() }

// TrustsOtherHosts reports whether this peer believes other hosts by their addresses alone.
func (p *Peer) TrustsOtherHosts() bool { return !p.Encrypted() && p.gossip.SpansHosts() }

// admitsPeer is a method, because the port opens before gossip does.
func (r *roster) admitsPeer(ctx context.Context, host netip.Addr, member string) bool {
	return r.gossip.AdmitsPeer(ctx, host, member)
}

// checkRelease keeps a member of an old release off the cluster port, whose handshake does not show the release.
func (r *roster) checkRelease(id string) error { return r.gossip.CheckRelease(id) }

// TooOld returns why gossip has refused peers for their release, by name. It is never nil.
func (r *roster) TooOld() map[string]error {
	old := make(map[string]error)
	for _, m := range r.gossip.TooOld() {
		old[m.Name] = m.CheckRelease()
	}

	return old
}

// namedHosts returns the seeds of -join, and the servers that gossip has no record of.
func (r *roster) namedHosts() []string {
	hosts := slices.Clone(r.config.Join)
	select {
	case <-r.opened:
	default:
		return hosts
	}

	for _, s := range r.node.Servers() {
		if _, isKnown := r.gossip.Member(s.ID); !isKnown {
			hosts = append(hosts, s.Addr)
		}
	}

	return hosts
}

// introduce shows this member's ids at the cluster port of a host whose gossip port has hung up. If that host knows
// the ids, it admits this one from then on. If it is about to found a cluster, it learns that there is one.
func (r *roster) introduce(ctx context.Context, gossipAddr netip.AddrPort) {
	ctx, cancel := context.WithTimeout(ctx, r.config.scale(time.Second))
	defer cancel()

	clusterAddr := r.port.Addr().String() // most peers have the same ports
	for _, m := range r.gossip.Members() {
		if m.Gossip == gossipAddr {
			clusterAddr = m.ClusterAddr
		}
	}

	_, number, _ := net.SplitHostPort(clusterAddr) // a bad one fails the dial
	conn, err := r.port.Dial(ctx, port.KindLiveness, port.Target{Addr: net.JoinHostPort(gossipAddr.Addr().String(), number)})
	if err == nil {
		_ = conn.Close()
	}
}
