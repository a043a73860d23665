// Package routertest runs a protocol server in the test's process, with a router and a local balancer.
package routertest

import (
	"context"
	"log/slog"
	"net"
	"sync"
	"testing"

	"srsx/lb"
	"srsx/lb/local"
	"srsx/proxy"
	"srsx/proxy/gate"
	"srsx/proxy/origin/health"
	"srsx/proxy/session/routing"
	"srsx/proxy/session/sessions"
	"srsx/proxy/transport/listen"
	"srsx/test/kit/proxytest"
)

// Fixture is a balancer and a router that know some origins.
type Fixture struct {
	Balancer *local.Balancer
	Router   *routing.Router
	Log      *proxytest.Log
	Logger   *slog.Logger // writes to Log
}

// New runs a router over origins until the test ends.
func New(tb testing.TB, config routing.Config, origins ...lb.Origin) *Fixture {
	tb.Helper()
	f := &Fixture{Log: &proxytest.Log{}, Balancer: local.New(local.Config{Peer: "p", Probe: health.Checker{ProbeSRT: config.ProbeSRT}.Check})}
	f.Logger = slog.New(slog.NewTextHandler(f.Log, nil))
	for _, o := range origins {
		if err := f.Balancer.Register(context.Background(), lb.Registration{Origin: o}); err != nil {
			tb.Fatal(err)
		}
	}
	config.Log = f.Logger
	f.Router = routing.New(f.Balancer, config)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = f.Router.Run(ctx) })
	tb.Cleanup(func() {
		cancel()
		running.Wait()
		_ = f.Balancer.Close()
		if tb.Failed() {
			tb.Logf("log:\n%s", f.Log)
		}
	})
	return f
}

// StaticOrigin returns a static origin. http may be empty.
func StaticOrigin(id lb.OriginID, rtmp, http string) lb.Origin {
	o := lb.Origin{
		ID: id, Incarnation: lb.Incarnation{Server: string(id)}, Static: true, Weight: lb.DefaultWeight,
		Endpoints: lb.Endpoints{RTMP: []string{rtmp}},
	}
	if http != "" {
		o.Endpoints.HTTP = []string{http}
	}
	return o
}

// Serve serves a protocol on a free port until the test ends, and returns its
// address. Then all sessions are closed.
func (f *Fixture) Serve(tb testing.TB, config listen.Config, serve func(context.Context, net.Listener) error) string {
	tb.Helper()
	ln, err := listen.TCP(context.Background(), "127.0.0.1:0", config)
	if err != nil {
		tb.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		if err := serve(ctx, ln); err != nil {
			tb.Errorf("Serve: %v", err)
		}
	})
	tb.Cleanup(func() {
		f.Router.CloseAll(proxy.ErrShutdown)
		cancel()
		_ = ln.Close()
		running.Wait()
	})
	return ln.Addr().String()
}

// Sessions returns how many sessions are open.
func (f *Fixture) Sessions() int {
	total, _ := f.Router.Counts()
	return total
}

// Permit returns that of a viewer which a gate has admitted to a show.
func Permit(stream lb.Stream, show string) *proxy.Permit {
	var viewer sessions.Entry
	new(gate.Gate).Inherit(&viewer, proxy.Grant{Stream: stream}, show)

	return viewer.Permit()
}
