//go:build full

package real

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"srsx/proxy/admin"
	apiclient "srsx/proxy/admin/client"
	"srsx/test/kit/netns"
	"srsx/test/kit/peertest"
	"srsx/test/kit/realorigin"
	"srsx/test/kit/tlstest"
)

const edgeSessions = 12

// internet is an origin behind three proxies, and three rented edges that reach them over long lines.
type internet struct {
	t       *testing.T
	network *netns.Network
	ca      *tlstest.CA
	proxies []*peertest.Peer
	hosts   []*netns.Host          // of the proxies
	edges   map[string]*rentedEdge // by public host
	viewers *netns.Host
	client  *http.Client // at the viewers' host
}

type rentedEdge struct {
	*peertest.Peer

	lines []*netns.Line
}

func newInternet(t *testing.T, origin realorigin.Program) *internet {
	n := &internet{t: t, network: netns.New(t), ca: tlstest.NewCA(t), edges: make(map[string]*rentedEdge)}
	n.viewers = n.network.Host(t)
	n.client = &http.Client{Transport: &http.Transport{DialContext: n.viewers.DialContext, TLSClientConfig: n.ca.Trust(""), DisableKeepAlives: true}}

	hosts := []*netns.Host{n.network.Host(t), n.network.Host(t), n.network.Host(t)}
	n.hosts = hosts
	n.network.Name(t, "proxy.test", hosts[0].IP(), hosts[1].IP(), hosts[2].IP())

	started := (&show{origin: origin}).startOriginAt(t, n.network.Host(t), "origin1")
	n.startProxies(hosts, entry("origin1", origin.Kind, started.Ports))

	for i, roundTrip := range []time.Duration{80 * time.Millisecond, 120 * time.Millisecond, 160 * time.Millisecond} {
		n.startEdge(fmt.Sprint("edge", i+1), roundTrip)
	}

	return n
}

func (n *internet) certificate(names ...string) (file string) {
	file = filepath.Join(n.t.TempDir(), "site.pem")
	n.ca.Issue(n.t, file, names...)

	return file
}

func (n *internet) startProxies(hosts []*netns.Host, origin string) {
	config := "origins:\n" + origin
	cluster := peertest.Cluster{Seeds: "proxy.test", Config: config, Flags: []string{"-redirect", "-tls-only", "rtmp,http,api"}}

	options := make([]peertest.Options, len(hosts))
	for i, h := range hosts {
		options[i] = peertest.Options{Node: fmt.Sprint("proxy", i+1), Host: h, Flags: []string{"-cert", n.certificate("proxy.test", h.IP())}}
	}

	n.proxies = cluster.Found(n.t, options)
	for _, p := range n.proxies {
		p.AwaitOrigins(n.t, 1)
	}
}

func (n *internet) startEdge(name string, roundTrip time.Duration) {
	h := n.network.Host(n.t)
	e := &rentedEdge{lines: []*netns.Line{
		netns.Connect(n.t, []*netns.Host{h}, n.hosts, netns.Conditions{RoundTrip: roundTrip, TCPLoss: 0.1}),
		netns.Connect(n.t, []*netns.Host{n.viewers}, []*netns.Host{h}, netns.Conditions{RoundTrip: 20 * time.Millisecond}),
	}}

	var added admin.AddedEdge
	n.command(len(n.edges)%len(n.proxies), &added, "edge", "add", name)

	e.Peer = peertest.Start(n.t, peertest.Options{
		Node: name, Host: h, Config: fmt.Sprintf("limits: {sessions: %d}", edgeSessions),
		Flags: []string{
			"-role", "edge", "-upstream", strings.Join(added.Upstream, ","), "-upstream-ca", n.ca.File, "-upstream-token", added.Token,
			"-public-host", h.IP(), "-cert", n.certificate(h.IP()),
		},
	})
	n.edges[h.IP()] = e
}

// command runs the CLI at a proxy, and decodes its data.
func (n *internet) command(at int, data any, args ...string) {
	n.t.Helper()

	out, errs, code := n.proxies[at].CLI(n.t, append(args, "-format", "json")...)
	if err := json.Unmarshal([]byte(out), &struct{ Data any }{data}); code != 0 || err != nil {
		n.t.Fatalf("srsx %q = %d, %v: %s", args, code, err, errs)
	}
}

// peersOf returns the peer of each session with a key.
func (n *internet) peersOf(key apiclient.CreatedKey) (peers []string) {
	var list struct {
		Sessions []struct {
			Peer  string
			KeyID string `json:"key_id"`
		}
	}
	n.command(2, &list, "session", "list")

	for _, s := range list.Sessions {
		if s.KeyID == key.ID {
			peers = append(peers, s.Peer)
		}
	}

	return peers
}

// locate returns the edges that a proxy names for a stream, the best first.
func (n *internet) locate(at *peertest.Peer, name string) (edges []*rentedEdge) {
	response, err := n.client.Get("https://" + at.HTTP + "/locate.json?stream=" + name)
	if err != nil {
		n.t.Fatal(err)
	}
	defer response.Body.Close()

	var answer struct{ Edges []struct{ Host string } }
	if err := json.NewDecoder(response.Body).Decode(&answer); err != nil {
		n.t.Fatal(err)
	}

	for _, e := range answer.Edges {
		edges = append(edges, n.edges[e.Host])
	}

	return edges
}

// watch returns the status of an address, and reads its body until ctx ends.
func (n *internet) watch(ctx context.Context, url string) (status int) {
	request, _ := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	response, err := n.client.Do(request) //nolint:bodyclose // by the goroutine
	if err != nil {
		n.t.Fatal(err)
	}

	go func() {
		defer response.Body.Close()
		_, _ = io.Copy(io.Discard, response.Body)
	}()

	return response.StatusCode
}

// tunnel returns an HTTPS proxy on this machine whose connections leave from the viewers' host.
func (n *internet) tunnel() (url string) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if host, _, _ := net.SplitHostPort(r.Host); net.ParseIP(host) == nil { // the browser's own requests
			w.WriteHeader(http.StatusForbidden)
			return
		}

		conn, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			return
		}

		_, _ = io.WriteString(conn, "HTTP/1.1 200 OK\r\n\r\n")
		pipe(r.Context(), conn, n.viewers, r.Host)
	}))
	n.t.Cleanup(server.Close)

	return server.URL
}
