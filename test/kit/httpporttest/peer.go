// Package httpporttest runs the HTTP port for players before scripted origins. The tests of httpstream,
// live and hls share it.
package httpporttest

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/fstest"
	"time"

	"srsx/lb"
	"srsx/proxy/http/hls"
	"srsx/proxy/http/httpstream"
	"srsx/proxy/inet"
	"srsx/proxy/ratelimit"
	"srsx/proxy/session/routing"
	"srsx/proxy/transport/http1"
	"srsx/proxy/transport/listen"
	"srsx/test/kit/mediatest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/routertest"
	"srsx/test/kit/tlstest"
	"srsx/test/kit/waittest"
)

// Setup holds a test's options for its peer.
type Setup struct {
	Key      string        // file of the hint key; empty: a new one
	Place    time.Duration // place timeout; default: proxytest.Timeout
	Listen   listen.Config
	Limits   ratelimit.Limits
	Change   func(*httpstream.Config)
	Origins  []*origintest.Origin
	Upstream *Peer // if set, it stands between this peer and the origins
	HTTP2    bool  // the peer's Client uses it
}

// Peer is one Server in front of its origins.
type Peer struct {
	*routertest.Fixture
	URL    string
	Origin *origintest.Origin // the first
	Server *httpstream.Server
	Client *http.Client
}

// Start runs a peer before one origin that behaves as script says.
func Start(t *testing.T, script origintest.Script) *Peer {
	t.Helper()
	return StartWith(t, Setup{Origins: []*origintest.Origin{origintest.Start(t, origintest.Config{Script: script})}})
}

// StartWith runs a peer until the test ends.
func StartWith(t *testing.T, with Setup) *Peer {
	t.Helper()
	origins := make([]lb.Origin, len(with.Origins))
	for i, o := range with.Origins {
		origins[i] = Static(o)
	}
	if with.Upstream != nil {
		origins = []lb.Origin{routertest.StaticOrigin("upstream", with.Origins[0].RTMP(), strings.TrimPrefix(with.Upstream.URL, "http://"))}
	}
	if with.Key == "" {
		with.Key = filepath.Join(t.TempDir(), "key")
	}
	key, err := hls.LoadHintKey(with.Key)
	if err != nil {
		t.Fatal(err)
	}
	if with.Place == 0 {
		with.Place = proxytest.Timeout
	}
	p := &Peer{
		Fixture: routertest.New(t, routing.Config{PlaceTimeout: with.Place, Limits: with.Limits}, origins...),
		Origin:  with.Origins[0], Client: &http.Client{Transport: &http.Transport{}, Timeout: proxytest.Timeout},
	}
	config := httpstream.Config{
		Opener: p.Router, Finder: p.Balancer, NodeID: "n1", HintKey: func() hls.HintKey { return key }, Log: p.Logger,
		Static:        fstest.MapFS{"index.html": {Data: []byte("hello")}},
		OriginTimeout: proxytest.Timeout, WriteTimeout: proxytest.Timeout, HoldTime: time.Second, // generous, for a busy machine
	}
	if with.Change != nil {
		with.Change(&config)
	}
	config.VHosts = config.VHosts.WithGuard(p.Router.Gate.GuardsAny)
	with.Listen.Name = "http"
	p.Server = httpstream.NewServer(config)

	scheme := "http://"
	if with.HTTP2 {
		scheme = "https://"
		site := tlstest.NewSite(t)
		with.Listen.TLS = site.Server.Preferring(http1.ALPNHTTP2)
		p.Client.Transport = tlstest.HTTP2(site.Client)
	}

	p.URL = scheme + p.Serve(t, with.Listen, p.Server.Serve)
	t.Cleanup(p.Client.CloseIdleConnections)
	return p
}

// Static is an origin known by its server id.
func Static(o *origintest.Origin) lb.Origin {
	return routertest.StaticOrigin(lb.OriginID(o.Server()), o.RTMP(), o.HTTP())
}

// Register makes one more origin known.
func (p *Peer) Register(t *testing.T, o *origintest.Origin) {
	t.Helper()
	if err := p.Balancer.Register(t.Context(), lb.Registration{Origin: Static(o)}); err != nil {
		t.Fatal(err)
	}
}

// Publish publishes a pattern at the origin itself until the test ends.
func (p *Peer) Publish(t *testing.T, name string) {
	t.Helper()
	c, err := mediatest.Dial(context.Background(), mediatest.Target{Addr: p.Origin.RTMP(), TCURL: "rtmp://h/live"})
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Publish(name); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var sending sync.WaitGroup
	sending.Go(func() { _ = c.Send(ctx, mediatest.NewPattern(name)) })
	t.Cleanup(func() { cancel(); sending.Wait(); c.Close() })
}

// Reply is a response that has been read.
type Reply struct {
	StatusCode int
	Header     http.Header
}

// Do sends a request and reads the whole response. header holds names and values in turn.
func (p *Peer) Do(t *testing.T, method, path string, header ...string) (Reply, string) {
	t.Helper()
	response, body, err := p.Try(t, method, path, header...)
	if err != nil {
		t.Fatalf("%s %s: %v", method, path, err)
	}
	return response, body
}

// Try is Do for a response that may break off.
func (p *Peer) Try(t *testing.T, method, path string, header ...string) (Reply, string, error) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, p.URL+path, http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i+1 < len(header); i += 2 {
		request.Header.Add(header[i], header[i+1])
	}
	request.Host = request.Header.Get("Host")
	response, err := p.Client.Do(request)
	if err != nil {
		return Reply{}, "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	return Reply{StatusCode: response.StatusCode, Header: response.Header}, string(body), err
}

// Open returns the unread body of a 200 from the host "h". It may run in any goroutine.
func (p *Peer) Open(t *testing.T, path string) io.ReadCloser {
	t.Helper()
	request := httptest.NewRequestWithContext(t.Context(), http.MethodGet, p.URL+path, http.NoBody)
	request.RequestURI = ""
	request.Host = "h"

	response, err := p.Client.Do(request)
	if err != nil || response.StatusCode != http.StatusOK {
		t.Errorf("GET %s = %v, %v", path, response, err)
		return http.NoBody
	}
	return response.Body
}

// Raw sends bytes and returns the connection, to read the answer from.
func (p *Peer) Raw(t *testing.T, sent string) (net.Conn, *bufio.Reader) {
	t.Helper()
	conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", strings.TrimPrefix(p.URL, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(proxytest.Timeout))
	_, err = io.WriteString(conn, sent)
	if err != nil {
		t.Fatal(err)
	}
	return conn, bufio.NewReader(conn)
}

// Place places a stream without a session.
func (p *Peer) Place(t *testing.T, name string) {
	t.Helper()
	lease, err := p.Balancer.Acquire(t.Context(), lb.Want{
		Stream: lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: name}, Protocol: lb.HTTP,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.Balancer.Release(lease) })
}

// RunWithoutLeaks runs cases concurrently, so that their timeouts overlap. Afterwards the peers must
// hold no session, goroutine, descriptor or memory. Its caller cannot be a parallel test.
func RunWithoutLeaks(t *testing.T, peers []*Peer, cases []func()) {
	t.Helper()
	before := proxytest.Measure(t)
	var running sync.WaitGroup
	for _, run := range cases {
		running.Go(run)
	}
	running.Wait()
	for _, p := range peers {
		p.Client.CloseIdleConnections()
		waittest.Eventually(t, "no session is left", func() bool { return p.Sessions() == 0 })
	}
	before.Require(t)
}

// InEachRole runs a test at a proxy, at an edge, and at an edge before a proxy. change may be nil.
func InEachRole(t *testing.T, serve http.HandlerFunc, change func(*httpstream.Config), test func(*testing.T, *Peer)) {
	t.Helper()
	for _, roles := range []string{"proxy", "edge", "proxy+edge"} {
		t.Run(roles, func(t *testing.T) {
			with := Setup{Origins: []*origintest.Origin{origintest.Start(t, origintest.Config{Script: Answer(serve)})}}
			for role := range strings.SplitSeq(roles, "+") {
				with.Change = func(c *httpstream.Config) {
					c.NodeID = role
					if role == "edge" {
						Caching(c)
					} else if roles == "proxy+edge" {
						c.Trusted = inet.Networks{netip.MustParsePrefix("127.0.0.1/32")} // as the manual asks for an edge on this host
					}
					if change != nil {
						change(c)
					}
				}
				with.Upstream = StartWith(t, with)
			}
			test(t, with.Upstream)
		})
	}
}

// Read returns the body of a 200.
func (p *Peer) Read(t *testing.T, target string) string {
	t.Helper()
	response, body := p.Do(t, http.MethodGet, target)
	if response.StatusCode != http.StatusOK {
		t.Fatalf("%s: status %d, %s", target, response.StatusCode, body)
	}
	return body
}

// RequireBody requires a 200 with the given body.
func (p *Peer) RequireBody(t *testing.T, target, want string) {
	t.Helper()
	if got := p.Read(t, target); got != want {
		t.Errorf("%s = %q; want %q", target, got, want)
	}
}

// Caching makes a peer an edge for HLS.
func Caching(c *httpstream.Config) { c.Cache = 64 << 20 }

// StartFaulty runs a peer whose origin has the streams of a victim and of a neighbour.
func StartFaulty(t *testing.T) (*Peer, *routertest.Faulty) {
	t.Helper()
	faulty := &routertest.Faulty{}
	p := StartWith(t, Setup{
		Origins: []*origintest.Origin{origintest.Start(t, origintest.Config{})},
		Change: func(c *httpstream.Config) {
			faulty.Opener = c.Opener
			c.Opener = faulty
		},
	})
	p.Publish(t, routertest.Victim)
	p.Publish(t, "neighbour")
	return p, faulty
}

// Ask sends a request on a given connection. net/http's client might choose another.
func Ask(t *testing.T, conn net.Conn, in *bufio.Reader, path string) (status int, body string) {
	t.Helper()
	if _, err := io.WriteString(conn, "GET "+path+" HTTP/1.1\r\nHost: h\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	response, err := http.ReadResponse(in, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return response.StatusCode, string(text)
}

// AsEdge makes a peer an edge that can fetch from another peer of the test.
func AsEdge(c *httpstream.Config) {
	c.NodeID = "edge"
	Caching(c)
}
