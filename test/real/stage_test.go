//go:build full

package real

import (
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"srsx/test/kit/peertest"
	"srsx/test/kit/realorigin"
	"srsx/test/kit/redistest"
)

// stage holds the running origins and peers of a show.
type stage struct {
	network

	origins map[string]*realorigin.Origin // by id
	peers   map[string]*peer
	proxies []server // all peers but the edge
}

// peer can be started again with its ports and data, as by a supervisor.
type peer struct {
	*peertest.Peer

	options peertest.Options
	ending  bool // an event has stopped or killed it, and it has not been started again
}

func (p *peer) start(t *testing.T) {
	p.Peer = peertest.Start(t, p.options)
	p.ending = false
}

func (s *show) setUp(t *testing.T) *stage {
	st := &stage{origins: make(map[string]*realorigin.Origin), peers: make(map[string]*peer)}
	if s.lines != nil {
		st.network = s.newNetwork(t)
	}

	var origins, upstreams []string
	at := s
	for _, id := range s.originIDs() {
		st.origins[id] = at.startOriginAt(t, st.hosts[id], id)
		origins = append(origins, entry(id, at.origin.Kind, st.origins[id].Ports))
		at = s.atOtherOrigin()
	}
	if s.isMixed() { // the stream must start at the same kind as at the origin alone
		origins[0] = strings.Replace(origins[0], "{", "{weight: 1000, ", 1)
	}

	for _, name := range s.peers() {
		st.peers[name] = newPeer(t, name, st.hosts[name])
		if name != edgePeer {
			ports := st.peers[name].options.Ports
			st.proxies = append(st.proxies, server{Ports: ports, name: name, kind: s.origin.Kind, passphrase: s.passphrase})
			upstreams = append(upstreams, entry(name, realorigin.SRS, ports)) // a peer has the paths and protocols of SRS
		}
	}

	s.startProxies(t, st, "origins:\n"+strings.Join(origins, ""))
	for _, proxy := range st.proxies {
		st.peers[proxy.name].AwaitOrigins(t, len(st.origins))
	}

	if s.edge {
		st.peers[edgePeer].options.Config = "role: edge\norigins:\n" + strings.Join(upstreams, "")
		st.peers[edgePeer].start(t)
		st.peers[edgePeer].AwaitReady(t)
		st.peers[edgePeer].AwaitOrigins(t, len(st.proxies))
	}
	return st
}

func (s *show) startProxies(t *testing.T, st *stage, config string) {
	cluster := peertest.Cluster{Config: config, Launch: func(o peertest.Options) *peertest.Peer {
		p := st.peers[o.Node]
		p.options = o
		p.options.NotReady = true
		p.start(t)

		return p.Peer
	}}
	if s.bothRoles {
		cluster.Flags = []string{"-role", "both"}
	}
	if s.terminates {
		cluster.Flags = append(cluster.Flags, "-whip-terminate")
	}
	if s.deployment == redis {
		cluster.Redis = st.startRedis(t)
	}

	var options []peertest.Options
	for _, proxy := range st.proxies {
		o := st.peers[proxy.name].options
		if proxy.name != thirdPeer {
			o.Config = config + s.channels
		}
		if s.channels != "" {
			o.Env = append(o.Env, "PROXY_GRACE_QUIT_TIMEOUT="+channelGrace.String())
		}
		options = append(options, o)
	}

	if s.deployment == onePeer {
		cluster.Start(t, options[0]).AwaitReady(t)
	} else {
		cluster.Found(t, options)
	}
}

// startRedis returns an address that all peers reach.
func (st *stage) startRedis(t *testing.T) string {
	addr := redistest.Start(t).Addr
	if h := st.hosts[thirdPeer]; h != nil {
		return forward(t, h, h.IP(), &net.Dialer{}, addr)
	}

	return addr
}

func newPeer(t *testing.T, name string, at host) *peer {
	script, err := filepath.Abs("testdata/peer.sh")
	if err != nil {
		t.Fatal(err)
	}
	log := filepath.Join(t.ArtifactDir(), name+".log")
	t.Cleanup(func() {
		text, _ := os.ReadFile(log)
		if strings.Contains(string(text), "panic") {
			t.Errorf("%s had a panic:\n%s", name, text)
		}
	})

	ports := peertest.FreePorts(t)
	if at != nil {
		ports = peertest.PortsAt(at)
	}

	return &peer{options: peertest.Options{
		Binary: script, Node: name, Host: at, Ports: ports, DataDir: filepath.Join(t.TempDir(), "data"), NotReady: true,
		Env: []string{"PEER_BINARY=" + peertest.Binary(), "PEER_LOG=" + log, "PROXY_GRACE_QUIT_TIMEOUT=" + gracePeriod.String()},
	}}
}

// startingAt returns the proxies in the order in which a client tries them, as behind a load balancer.
func (st *stage) startingAt(name string) []server {
	first := max(0, slices.IndexFunc(st.proxies, func(s server) bool { return s.name == name }))
	return slices.Concat(st.proxies[first:], st.proxies[:first])
}
