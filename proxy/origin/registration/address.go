package registration

import (
	"net/netip"

	"srsx/proxy/inet/hostnet"
)

// commonAddress returns the ip of a heartbeat in a form that means the same at every peer. An SRS that starts before
// its network names a loopback, link-local or bridge address until its next start, although it listens on all.
func (o Rules) commonAddress(ip string, from Caller) string {
	addr, _ := netip.ParseAddr(ip)
	if !from.Local && addr.IsLoopback() {
		return from.Addr.String()
	}

	if !from.Local || o.Peers == nil {
		return ip
	}

	isOnlyHere := addr.IsLinkLocalUnicast() || (hostnet.IsHostOnly(addr) && hostnet.Has(addr))
	if !isOnlyHere {
		return ip
	}

	for _, peer := range o.Peers.Addrs() {
		if source, hasRoute := hostnet.SourceTo(peer); hasRoute && hostnet.IsRemote(peer) {
			return source.String()
		}
	}

	return ip // all peers are on this host
}
