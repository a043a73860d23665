package edgelink

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gobwas/ws"
	"github.com/prometheus/client_golang/prometheus"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/proxy"
	"srsx/proxy/gate/access"
	"srsx/proxy/gate/hook"
	"srsx/proxy/inet"
	"srsx/proxy/session/sessions"
)

const secret = "the secret of paris"

// upstream is a hub behind pipes, so that tests run on the fake clock. It is its own gate, locator and listener.
type upstream struct {
	hub     *Hub
	handler http.Handler
	conns   chan net.Conn
	grant   proxy.Grant

	isSilent, isInDoubt         atomic.Bool
	asked, deciding, peak, left atomic.Int64
	reported                    lb.EdgeReport
}

func startUpstream(t *testing.T, grant proxy.Grant) *upstream {
	t.Helper()

	log := slog.New(slog.DiscardHandler)
	hooks := hook.New("peer", log, nil)
	hooks.Configure(hook.Config{OnStop: []string{"never called"}})
	guard := access.New(access.Config{}, access.Peers{})
	guard.SetEdgeTokens([]access.EdgeToken{{Name: "paris", Secret: secret}})

	u := &upstream{grant: grant, conns: make(chan net.Conn)}
	u.hub = NewHub(HubConfig{
		WayKey: func(string) [32]byte { return [32]byte{1} },
		Gate:   u, Locator: u, Guard: guard, Hooks: hooks, Audience: guard.Audience, Held: func() error { return nil },
		Group: group.New("id", "peer"), Log: log,
	})
	u.handler = u.hub

	serve := func(w http.ResponseWriter, r *http.Request) { u.handler.ServeHTTP(w, r) }
	server := &http.Server{Handler: http.HandlerFunc(serve), ReadHeaderTimeout: time.Minute}
	go func() { _ = server.Serve(u) }()
	go u.hub.Run(t.Context())
	t.Cleanup(func() { _ = server.Close() })

	return u
}

func (*upstream) Addr() net.Addr { return &net.TCPAddr{} }

func (u *upstream) Close() error {
	close(u.conns)

	return nil
}

func (u *upstream) Accept() (net.Conn, error) {
	conn, isOpen := <-u.conns
	if !isOpen {
		return nil, net.ErrClosed
	}

	return conn, nil
}

func (*upstream) Guards(bool) bool { return true }

func (*upstream) Locate(context.Context, lb.EdgeQuestion) []lb.EdgeSite { return nil }

func (*upstream) DrainOf(string) lb.EdgeDrain { return lb.EdgeDrain{} }

func (u *upstream) HandIn(report lb.EdgeReport) error {
	u.reported = report

	return nil
}

func (u *upstream) ExplainAccess(proxy.Request) (proxy.Grant, bool, error) {
	return u.grant, false, nil
}

func (u *upstream) LeaveAtEdge(uint64, proxy.Request, []lb.Stream, proxy.Usage) { u.left.Add(1) }

func (*upstream) IsLocked(lb.Stream) bool { return false }

func (u *upstream) IsInDoubt(lb.Stream) bool { return u.isInDoubt.Load() }

func (u *upstream) AdmitAtEdge(_ context.Context, _ uint64, r proxy.Request) (proxy.Admitted, error) {
	u.asked.Add(1)
	u.peak.Store(max(u.peak.Load(), u.deciding.Add(1)))
	defer u.deciding.Add(-1)
	time.Sleep(10 * time.Millisecond)

	return proxy.Admitted{Grant: u.grant, Hooked: []lb.Stream{r.Stream}}, nil
}

// line loses what an edge sends while its upstream is silent.
type line struct {
	net.Conn

	to *upstream
}

func (l line) Write(p []byte) (int, error) {
	if l.to.isSilent.Load() {
		return len(p), nil
	}

	return l.Conn.Write(p)
}

func startEdge(t *testing.T, token string, own *group.Group, upstreams ...*upstream) *Client {
	t.Helper()

	origins := make([]lb.OriginStatus, len(upstreams))
	byEndpoint := make(map[string]*upstream)
	for i, u := range upstreams {
		endpoint := fmt.Sprint("proxy:", i)
		origins[i].Static = true
		origins[i].ID = lb.OriginID(endpoint)
		origins[i].Endpoints.API = []string{endpoint}
		byEndpoint[endpoint] = u
	}

	table := sessions.NewTable(prometheus.NewRegistry())
	c := NewClient(Config{
		ID: "1", Name: own.Self().Name, Token: token, Group: own, Log: slog.New(slog.DiscardHandler),
		Upstreams: func() []lb.OriginStatus { return origins }, Sessions: func() *sessions.Table { return table },
		Guarded: func() []lb.Stream { return []lb.Stream{viewer().Stream} }, Lagging: func() []lb.Stream { return nil }, SetVHosts: func([]string) {},
		Dial: func(_ context.Context, endpoint string) (net.Conn, error) {
			near, far := net.Pipe()
			byEndpoint[endpoint].conns <- far

			return line{near, byEndpoint[endpoint]}, nil
		},
	})

	var running sync.WaitGroup
	running.Go(func() { _ = c.Run(t.Context()) })
	t.Cleanup(running.Wait)
	synctest.Wait()

	return c
}

func viewer() proxy.Request {
	return proxy.Request{
		Stream: lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "cam"}, Protocol: lb.HTTP, Kind: "flv", Shared: true,
		Client: netip.MustParseAddrPort("203.0.113.7:1"),
	}
}

func TestEdgeSharesTheDoubtOfItsUpstream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := startUpstream(t, proxy.Grant{By: proxy.BySignature})
		c := startEdge(t, secret, group.New("", "edge"), u)

		for _, want := range []bool{false, true, false, true} {
			u.isInDoubt.Store(want)
			time.Sleep(3 * syncInterval)

			if c.IsInDoubt(viewer().Stream) != want {
				t.Errorf("upstream is in doubt: %t, but not so the edge", want)
			}
		}

		u.isSilent.Store(true)
		time.Sleep(time.Minute)

		if c.IsInDoubt(viewer().Stream) {
			t.Error("an edge without a link is in doubt, and would lose all its guests")
		}
	})
}

func TestCrowdAtAnEdgeCostsUpstreamLittle(t *testing.T) {
	const crowd = 3000

	for basis, questions := range map[proxy.Basis]int64{proxy.ByDefault: 1, proxy.BySignature: crowd} {
		synctest.Test(t, func(t *testing.T) {
			u := startUpstream(t, proxy.Grant{By: basis})
			c := startEdge(t, secret, group.New("", "edge"), u)

			var joining sync.WaitGroup
			for range crowd {
				joining.Go(func() {
					admitted, err := c.Admit(t.Context(), 1, viewer())
					if err != nil {
						t.Error(err)
					}
					c.Left(1, viewer(), admitted.Hooked, proxy.Usage{})
				})
			}
			joining.Wait()
			time.Sleep(sharedFor)

			if u.asked.Load() != questions || u.peak.Load() > maxAsking || u.left.Load() != crowd {
				t.Errorf("%s: %d questions, %d at once, and %d ends", basis, u.asked.Load(), u.peak.Load(), u.left.Load())
			}

			_, _ = c.Admit(t.Context(), 1, viewer())
			if u.asked.Load() != questions+1 {
				t.Errorf("%s: a verdict has outlived its time", basis)
			}
		})
	}
}

func TestCrowdWaitsForASlowHookOnlyOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startEdge(t, secret, group.New("", "edge"), startUpstream(t, proxy.Grant{By: proxy.BySignature}))
		began := time.Now()

		var joining sync.WaitGroup
		for range 1000 {
			joining.Go(func() { _, _ = c.decideStep(wholeAdmission, new(viewer())) })
		}
		joining.Wait()

		if took := time.Since(began); took != 20*time.Millisecond {
			t.Errorf("the crowd took %s; want one call for the first viewer, and one for all others", took)
		}
	})
}

func TestLinkPassesWhatIsOnItsWay(t *testing.T) {
	for name, connection := range map[string]string{"a balancer for WebSocket only": "keep-alive", "a balancer that closes": "close"} {
		synctest.Test(t, func(t *testing.T) {
			u := startUpstream(t, proxy.Grant{By: proxy.ByDefault})
			u.handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if upgradeOf(r) != webSocket {
					r.Header.Del("Upgrade")
				}
				w.Header().Set("Connection", connection)
				u.hub.ServeHTTP(w, r)
			})

			c := startEdge(t, secret, group.New("", "edge"), u)
			err := c.Err()
			if err == nil {
				_, err = c.Report(t.Context(), lb.EdgeReport{Pulls: make([]lb.EdgePull, 5000)}) // takes many frames
			}
			if err != nil || len(u.reported.Pulls) != 5000 {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
}

func TestLinkAnswersPingsAndJoinsFragments(t *testing.T) {
	near, far := net.Pipe()
	ping := ws.MustCompileFrame(ws.NewPingFrame([]byte("p")))
	frames := slices.Concat(ping, ws.MustCompileFrame(ws.NewFrame(ws.OpBinary, false, []byte("a"))), ping,
		ws.MustCompileFrame(ws.NewFrame(ws.OpContinuation, true, []byte("b"))), ws.CompiledClose)

	go func() {
		defer near.Close()

		got, err := io.ReadAll(newFramedConn(near, bytes.NewReader(frames), ws.StateClientSide))
		if string(got) != "ab" || err == nil {
			t.Errorf("read %q, %v", got, err)
		}
	}()

	for range 2 {
		pong, err := ws.ReadFrame(far) //nolint:staticcheck // the frame is our own, so it needs no limit
		if err != nil || pong.Header.OpCode != ws.OpPong || !pong.Header.Masked {
			t.Errorf("the answer to a ping is %+v, %v", pong, err)
		}
	}
	_, _ = io.ReadAll(far)
}

func TestEdgeFailsOverAndThenClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		keyed := proxy.Grant{By: proxy.ByStreamKey, KeyID: "k"}
		first := startUpstream(t, keyed)
		second := startUpstream(t, keyed)
		c := startEdge(t, secret, group.New("", "edge"), first, second)
		if len(first.hub.all()) == 0 {
			first, second = second, first
		}

		first.isSilent.Store(true)
		admitted, err := c.Admit(t.Context(), 1, viewer())
		if err != nil || second.asked.Load() != 1 || c.CheckLink(viewer()) != nil {
			t.Fatalf("during a failover: %v", err)
		}

		second.isSilent.Store(true)
		time.Sleep(2 * playlistFor)
		_, err = c.Admit(t.Context(), 2, viewer())
		if !errors.Is(err, proxy.ErrNoDecision) || c.Ready(true) == nil {
			t.Errorf("without upstream, a new viewer gets %v", err)
		}
		if c.Recheck(keyed) != nil || c.CheckLink(viewer()) != nil {
			t.Error("a short outage ends connected viewers")
		}

		time.Sleep(maxUnchecked)
		if c.Recheck(keyed) == nil || c.Recheck(proxy.Grant{By: proxy.BySignature}) != nil {
			t.Error("a long outage must end exactly the sessions that can be revoked")
		}

		c.Left(1, viewer(), admitted.Hooked, proxy.Usage{})
		first.isSilent.Store(false)
		time.Sleep(time.Minute)
		if c.Ready(false) != nil || first.left.Load() != 1 {
			t.Errorf("after the outage: %v, and %d ends", c.Err(), first.left.Load())
		}
	})
}

func TestOneRefusalIsNotFinalWhileAnotherUpstreamIsAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		refuses := startUpstream(t, proxy.Grant{})
		refuses.hub.config.Guard.SetEdgeTokens(nil)
		away := startUpstream(t, proxy.Grant{})
		away.isSilent.Store(true)

		c := startEdge(t, secret, group.New("", "edge"), refuses, away)
		time.Sleep(time.Minute)
		if errors.Is(c.Err(), errWrongToken) || !strings.Contains(c.Err().Error(), errWrongToken.Error()) {
			t.Errorf("%v; want the refusal named, but not final", c.Err())
		}

		away.hub.config.Guard.SetEdgeTokens(nil)
		away.isSilent.Store(false)
		time.Sleep(time.Minute)
		if !errors.Is(c.Err(), errWrongToken) {
			t.Errorf("after both have refused: %v", c.Err())
		}
	})
}

func TestNeighborOfAnEdgeGainsNothingFromALoadBalancer(t *testing.T) {
	const trusted, neighbor = "10.0.0.40:1", "10.0.7.2"

	for name, c := range map[string]struct{ balancer, forwarded, want string }{
		"an edge on the internet": {trusted, "198.51.100.7", "198.51.100.7"},
		"a forged entry":          {trusted, "10.0.0.9, 198.51.100.7", "198.51.100.7"},
		"an edge in the office":   {trusted, "10.0.0.9", neighbor},
		"an unreadable entry":     {trusted, "unknown", "0.0.0.0"},
		"an untrusted balancer":   {"10.0.0.41:1", "10.0.0.9", "0.0.0.0"},
	} {
		synctest.Test(t, func(t *testing.T) {
			u := startUpstream(t, proxy.Grant{})
			u.hub.config.Trusted = inet.Networks{netip.MustParsePrefix("10.0.0.40/32")}
			u.handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				r.RemoteAddr = c.balancer
				r.Header.Set("X-Forwarded-For", c.forwarded)
				u.hub.ServeHTTP(w, r)
			})
			startEdge(t, secret, group.New("", "edge"), u)

			r, _ := u.hub.all()[0].requestOf(&subject{Stream: viewer().Stream}, &visitor{Addr: netip.MustParseAddrPort(neighbor + ":1")})
			if got := r.Client.Addr().String(); got != c.want {
				t.Errorf("%s: the rules see %s; want %s", name, got, c.want)
			}
		})
	}
}

func TestEdgeSaysWhyItHasNoLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startEdge(t, "wrong", group.New("", "edge"), startUpstream(t, proxy.Grant{}))
		if !errors.Is(c.Ready(true), errWrongToken) {
			t.Errorf("with a wrong token: %v", c.Err())
		}

		noHub := startUpstream(t, proxy.Grant{})
		noHub.handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("Authorization") != "" {
				t.Error("the token has gone to a server without a hub")
			}
			w.WriteHeader(http.StatusUnauthorized)
		})
		c = startEdge(t, secret, group.New("", "edge"), noHub)
		if !errors.Is(c.Ready(false), errNoHub) {
			t.Errorf("without a hub: %v", c.Err())
		}
	})
}

func TestEdgeIsConfinedToItsNameAndItsCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const callSessions = group.Call[group.Nothing, []any](group.Sessions)
		const name = "paris/london_peer?"

		own := group.New("", "london/peer\n")
		callSessions.Serve(own, func(group.Nothing) []any { return []any{"\x1b" + strings.Repeat("a", 2*maxText), -1} })
		u := startUpstream(t, proxy.Grant{})
		c := startEdge(t, secret, own, u)

		edges := slices.Collect(u.hub.Edges(t.Context()))
		_, _ = c.Report(t.Context(), lb.EdgeReport{Name: "peer"})
		if len(edges) != 1 || edges[0].Name != name || u.reported.Name != name {
			t.Fatalf("edges: %+v; reported as %q", edges, u.reported.Name)
		}

		got, err := callSessions.AskVia(t.Context(), edges[0].Send, group.Nothing{})
		if !slices.Equal(got, []any{"?" + strings.Repeat("a", maxText-1), 0.0}) {
			t.Errorf("the edge's answer arrives as %q, %v", got, err)
		}

		_, err = callEdges.AskVia(t.Context(), c.send, group.Nothing{})
		if err == nil {
			t.Error("a call between peers is answered")
		}

		_, _ = callLeft.AskVia(t.Context(), c.send, []departure{{Subject: subject{Stream: viewer().Stream, Publish: true}}})
		if u.left.Load() != 0 {
			t.Error("the edge has reported the end of a publisher")
		}

		_, err = c.Admit(t.Context(), 1, viewer())
		if err == nil {
			t.Error("a verdict without a grant admits")
		}

		u.hub.config.Guard.SetEdgeTokens(nil)
		u.hub.config.Guard.SetTokens(nil, nil)
		synctest.Wait()
		if u.reported.NotReady == "" {
			t.Error("viewers are still sent to an edge without a token")
		}
	})
}
