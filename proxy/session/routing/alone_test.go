package routing_test

import (
	"context"
	"log/slog"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/lb/local"
	"srsx/lb/shared"
	"srsx/proxy"
	"srsx/proxy/gate/access"
	"srsx/proxy/gate/show"
	"srsx/proxy/session/routing"
	"srsx/test/kit/routertest"
)

// lonePeer has a router whose balancer works alone until the log is back. Viewers need a key or a signature.
type lonePeer struct {
	lb.Balancer

	isBack atomic.Bool
	router *routing.Router
	guard  *access.Guard
	shows  *show.Register
}

func (p *lonePeer) Decisive() error {
	if p.isBack.Load() {
		return nil
	}

	return lb.ErrAlone
}

func (p *lonePeer) Acquire(ctx context.Context, w lb.Want) (lb.Lease, error) {
	l, err := p.Balancer.Acquire(ctx, w)
	l.Placement.Alone = !p.isBack.Load()

	return l, err
}

func withLonePeer(t *testing.T, test func(*testing.T, *lonePeer)) {
	t.Helper()

	synctest.Test(t, func(t *testing.T) {
		p := &lonePeer{Balancer: local.New(local.Config{Peer: "p", TTL: time.Hour})}
		defer func() { _ = p.Close() }()

		for _, id := range []lb.OriginID{"x", "y"} {
			if err := p.Register(t.Context(), lb.Registration{Origin: routertest.StaticOrigin(id, "127.0.0.1:1", "")}); err != nil {
				t.Fatal(err)
			}
		}

		p.guard = access.New(access.Config{Play: []access.Rule{{Keys: []string{"old", "kept"}, Secrets: []string{"secret"}}}}, access.Peers{})
		p.shows = show.NewRegister(shared.New(shared.Config{}), allGuarded{}, slog.New(slog.DiscardHandler))
		p.router = routing.New(p, routing.Config{Access: p.guard, Shows: p.shows, ServesAlone: true})
		go p.router.Run(t.Context()) //nolint:errcheck // it returns nil
		time.Sleep(time.Second)

		test(t, p)
	})
}

func (p *lonePeer) connect(t *testing.T, req proxy.Request) proxy.Session {
	t.Helper()

	req.Stream = stream
	req.Protocol = lb.RTMP
	req.Kind = "rtmp"
	req.Movable = true
	req.Client = netip.MustParseAddrPort("127.0.0.1:1")

	s, err := p.router.Open(t.Context(), req)
	if err != nil {
		t.Fatal(err)
	}

	return s
}

func TestClientsAdmittedAloneMeetTheNewRules(t *testing.T) {
	withLonePeer(t, func(t *testing.T, p *lonePeer) { //nolint:thelper // it is the test
		encoder := p.connect(t, proxy.Request{Publish: true})
		old := p.connect(t, proxy.Request{Query: "key=old"})
		kept := p.connect(t, proxy.Request{Query: "key=kept"})

		p.isBack.Store(true)
		time.Sleep(time.Second)
		p.guard.Configure(access.Config{Publish: []access.Rule{{Deny: true}}, Play: []access.Rule{{Keys: []string{"kept"}}}})
		time.Sleep(time.Second)

		if encoder.Context().Err() == nil || old.Context().Err() == nil || kept.Context().Err() != nil {
			t.Errorf("ends = %v, %v, %v; want only the last to stay", encoder.Context().Err(), old.Context().Err(), kept.Context().Err())
		}
	})
}

func TestAddressThatExpiresAloneKeepsItsSession(t *testing.T) {
	withLonePeer(t, func(t *testing.T, p *lonePeer) { //nolint:thelper // it is the test
		query, _ := p.guard.Sign(stream, false, time.Now().Add(5*time.Second))
		viewer := p.connect(t, proxy.Request{Query: query})

		time.Sleep(2 * time.Minute)
		p.isBack.Store(true)
		time.Sleep(time.Second)

		if err := context.Cause(viewer.Context()); err != nil {
			t.Error(err)
		}
	})
}
