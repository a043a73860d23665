package agent

import (
	"context"
	"net"
	"net/netip"

	"srsx/cluster/membership/gossip"
	"srsx/cmd/srsx/agent/listeners"
	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/proxy/inet/hostnet"
)

// startEdge starts an edge for one source. It returns nil for role proxy.
func (a *agent) startEdge(ctx context.Context, protocol lb.Protocol, kind string, source edge.Source) *edge.Edge {
	if a.config.Role == "proxy" {
		return nil
	}
	e := edge.NewEdge(edge.Config{
		Opener: a.upstreamOpener(), Source: source, Protocol: protocol, Merge: a.config.EdgeMerge,
		Query: a.config.UpstreamQuery, Kind: kind, Monitor: &a.board,
		HasURLLogins: func() bool { return a.kinds.Fleet().Known.URLLogins },
	})
	a.tasks.Go(func() error { return e.Run(ctx) })
	return e
}

// upstreamOpener returns the opener for pulls. An edge in a cluster pulls through the other peers.
func (a *agent) upstreamOpener() proxy.Opener {
	if !a.pullsViaPeers() {
		return a.router
	}
	return edge.NewVia(a.router, a.upstreams.List)
}

func (a *agent) pullsViaPeers() bool { return a.raft != nil && a.config.Role == "edge" }

// upstreams returns the peers that edges can pull from.
func (g *raftGroup) upstreams() []edge.Peer {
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
				return []string{listeners.HostPort(host, port)}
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
