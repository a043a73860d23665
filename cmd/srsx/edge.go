package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"srsx/cluster/gossip"
	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/admin"
	"srsx/proxy/edge"
	"srsx/proxy/hostnet"
	"srsx/proxy/identify"
)

// edgeSettings are those of a peer that fetches a stream once for all its viewers.
func edgeSettings() []setting {
	return []setting{
		{
			name: "role", env: "PROXY_ROLE", standard: "proxy",
			usage: "what this peer does: proxy; edge, which fetches a stream once for all its viewers from -upstream; both, which does so from the origins",
			set: func(c *config, value string) error {
				c.role = value
				return oneOf("proxy", "edge", "both")(c, value)
			},
		},
		{
			name: "upstream", env: "PROXY_UPSTREAM", emptyCounts: true,
			usage: "peers in front of the origins, separated by commas, at their standard ports (others: as origins in the file)",
			set: func(c *config, value string) error {
				c.upstream = nil
				for _, host := range strings.FieldsFunc(value, func(r rune) bool { return r == ',' || r == ' ' }) {
					if _, err := netip.ParseAddr(host); err != nil && strings.ContainsAny(host, ":/[]@") {
						return fmt.Errorf("%q is neither an IP address nor a host name; a peer at other than the standard ports is named as an origin in the file", host)
					}
					c.upstream = append(c.upstream, host)
				}
				return nil
			},
		},
		secret("upstream-query", "PROXY_UPSTREAM_QUERY", "parameters with which an edge asks for streams, such as token=abc; viewer: those of the viewer who comes first",
			func(c *config) *string { return &c.upstreamQuery }),
		{
			name: "edge-cache", env: "PROXY_EDGE_CACHE",
			usage: "room for HLS, of which each playlist and segment is fetched once for all viewers, such as 1GB; off: each viewer's request reaches the origin (default: 256MB, off for role proxy)",
			set: func(c *config, value string) (err error) {
				c.edgeCache, err = parseSize(value)
				return err
			},
		},
		text("edge-cache-dir", "PROXY_EDGE_CACHE_DIR", "", "folder for the segments of -edge-cache (default: memory)", func(c *config) *string { return &c.edgeCacheDir }),
		duration("edge-merge", "PROXY_EDGE_MERGE", "63ms", "what comes within it an edge writes to its viewers in one go; 0: lowest latency, 350ms: least processor time", func(c *config) *time.Duration { return &c.edgeMerge }),
	}
}

// cacheSize is that of the cache of HLS in bytes, 0 for none.
func (c *config) cacheSize() int64 {
	const atEdge = 256 << 20 // bytes
	if c.edgeCache == 0 && c.role != "proxy" {
		return atEdge
	}
	return max(c.edgeCache, 0)
}

// parseSize reads a number of bytes, such as 256MB; off is below zero, nothing is 0.
func parseSize(value string) (int64, error) {
	switch value {
	case "":
		return 0, nil
	case "off":
		return -1, nil
	}
	number, shift := value, 0
	for unit, bits := range map[string]int{"KB": 10, "MB": 20, "GB": 30} {
		if before, ok := strings.CutSuffix(strings.ToUpper(value), unit); ok {
			number, shift = before, bits
		}
	}
	n, err := strconv.ParseInt(strings.TrimSpace(number), 10, 32)
	if err != nil || n <= 0 || shift == 0 {
		return 0, fmt.Errorf("%q is not a size such as 256MB, or off", value)
	}
	return n << shift, nil
}

// validateEdge checks that there is somebody to fetch from.
func (c *config) validateEdge() error {
	if len(c.upstream) > 0 && c.clustered() {
		return errors.New("upstream is for a peer outside of the cluster that it leads to: one inside finds the others")
	}
	if info, err := os.Stat(c.edgeCacheDir); c.edgeCacheDir != "" && (err != nil || !info.IsDir()) {
		return fmt.Errorf("edge-cache-dir: %q is not a folder", c.edgeCacheDir)
	}
	if c.role == "edge" && len(c.upstream) == 0 && !c.clustered() && !slices.ContainsFunc(c.sections.Origins, originEntry.isStatic) && !c.backendEnabled {
		return errors.New("role edge needs upstream, or a cluster to join; role both fetches from origins that register")
	}
	return nil
}

// upstreams are the peers in front of the origins as an origin's heartbeat: to this peer
// they are that.
func (c *config) upstreams() []admin.Heartbeat {
	list := make([]admin.Heartbeat, len(c.upstream))
	for i, host := range c.upstream {
		list[i] = admin.Heartbeat{
			IP: host, Server: host, Service: "upstream", PID: "0",
			RTMP: []string{"11935"}, HTTP: []string{"18080"}, API: []string{"11985"}, SRT: []string{"20080"}, RTC: []string{"18000"},
		}
	}
	return list
}

// startEdge returns what serves viewers from one source, nil at a peer where each has a
// connection of its own.
func (a *agent) startEdge(ctx context.Context, serving *errgroup.Group, protocol lb.Protocol, kind string, source edge.Source) *edge.Edge {
	if a.config.role == "proxy" {
		return nil
	}
	e := edge.NewEdge(edge.Config{
		Opener: a.upstreamOpener(), Source: source, Protocol: protocol, Merge: a.config.edgeMerge,
		Query: a.config.upstreamQuery, Kind: kind, Board: &a.board,
	})
	serving.Go(func() error { return e.Run(ctx) })
	return e
}

// pulls are what this peer fetches, as the system API shows it.
func (a *agent) pulls() []admin.Pull {
	var pulls []admin.Pull
	for _, p := range a.board.Pulls() {
		_, origin, _ := a.balancer.Lookup(p.Stream)
		pulls = append(pulls, admin.Pull{
			Stream: p.Stream.String(), Kind: p.Kind, From: origin.ID, Viewers: p.Viewers,
			HitRatio: math.Round(p.HitRatio()*1000) / 1000, Buffer: p.Buffer, Started: p.Started,
		})
	}
	return pulls
}

// upstreamOpener leads what an edge fetches to the others of its cluster.
func (a *agent) upstreamOpener() proxy.Opener {
	if a.member == nil || a.config.role != "edge" {
		return a.router
	}
	return edge.NewVia(a.router, a.member.upstreams)
}

// upstreams are the peers that serve edges.
func (m *member) upstreams() []edge.Peer {
	var peers []edge.Peer
	for _, other := range m.Alive() {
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
		hosts, ports := other.MediaHosts, other.Media
		peers = append(peers, edge.Peer{Name: other.Name, Endpoints: lb.Endpoints{
			RTMP: at(hosts.RTMP, ports.RTMP), HTTP: at(hosts.HTTP, ports.HTTP), API: at(hosts.API, ports.API), SRT: at(hosts.SRT, ports.SRT),
		}})
	}
	return peers
}

// servesEdges is where edges find this peer, unless it is one itself.
func (a *agent) servesEdges() gossip.Ports {
	if a.config.role == "edge" {
		return gossip.Ports{}
	}
	port := func(ln net.Listener) uint16 {
		if ln == nil {
			return 0
		}
		return identify.AddrPortOf(ln.Addr()).Port()
	}
	ports := gossip.Ports{RTMP: port(a.media["rtmp"]), HTTP: port(a.media["http"]), API: port(a.control["api"])}
	if a.srt != nil {
		ports.SRT = a.srt.Addr().Port()
	}
	return ports
}
