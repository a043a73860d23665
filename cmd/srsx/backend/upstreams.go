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

		at := func(bound netip.Addr, port uint16) []string {
			switch {
			case port == 0, bound.IsLoopback() && !hostnet.Has(other.Gossip.Addr()):
				return nil
			case bound.IsValid():
				return []string{netip.AddrPortFrom(bound, port).String()}
			default:
				return []string{net.JoinHostPort(host, strconv.Itoa(int(port)))}
			}
		}

		hosts := other.MediaHosts
		ports := other.Media
		peers = append(peers, edge.Peer{Name: other.Name, Endpoints: lb.Endpoints{
			RTMP: at(hosts.RTMP, ports.RTMP),
			HTTP: at(hosts.HTTP, ports.HTTP),
			API:  at(hosts.API, ports.API),
			SRT:  at(hosts.SRT, ports.SRT),
		}})
	}

	return peers
}
