package backend

import (
	"net"
	"net/netip"
	"strconv"

	"srsx/cluster/membership/gossip"
	"srsx/lb"
	"srsx/proxy/edge"
	"srsx/proxy/inet/hostnet"
)

// Upstreams returns the peers that edges can pull from.
func (g *Raft) Upstreams() []edge.Peer {
	var peers []edge.Peer
	for _, other := range g.Alive() {
		host, _, err := net.SplitHostPort(other.ClusterAddr)
		if err != nil || other.Media == (gossip.Ports{}) {
			continue
		}

		at := func(p lb.Protocol) []string {
			bound := other.MediaHosts[p]
			port := other.Media[p]

			switch {
			case port == 0, bound.IsLoopback() && !hostnet.Has(other.Gossip.Addr()):
				return nil
			case bound.IsValid():
				return []string{netip.AddrPortFrom(bound, port).String()}
			default:
				return []string{net.JoinHostPort(host, strconv.Itoa(int(port)))}
			}
		}

		peers = append(peers, edge.Peer{Name: other.Name, Endpoints: lb.EndpointsFrom(at)})
	}

	return peers
}
