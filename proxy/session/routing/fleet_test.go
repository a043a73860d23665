package routing_test

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/local"
	"srsx/proxy"
	"srsx/proxy/origin/health"
	"srsx/proxy/session/outcome"
	"srsx/proxy/session/routing"
	"srsx/proxy/transport/rtmpwire"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/routertest"
)

// fleet is a router, a real balancer and origins in memory, for tests on a fake clock.
type fleet struct {
	t        *testing.T
	balancer *local.Balancer
	router   *routing.Router
	log      proxytest.Log
	metrics  *prometheus.Registry
	outcomes *outcome.Ledger

	mu     sync.Mutex // guards the fields below
	faults map[lb.OriginID]fault
	conns  map[lb.OriginID][]net.Conn
	pings  int
	hooks  []string
}

type fault uint8

const (
	restart fault = iota // so quick that no connection is refused
	kill
	hang
	vanish        // its host drops all packets
	wedge         // new connections get no answer, while open ones go on
	cutOff        // it has vanished for the router, but not for the balancer's probes
	unseen        // the reverse
	lineDown      // all packets are lost, also those of open connections
	noDescriptors // at the peer
	mended
)

const grace, placeTimeout = 4 * time.Second, 5 * time.Second

// withFleet runs a test with a number of copies on the origins a, b and c.
func withFleet(t *testing.T, copies int, test func(*testing.T, *fleet)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		f := &fleet{t: t, metrics: prometheus.NewRegistry(), faults: map[lb.OriginID]fault{}, conns: map[lb.OriginID][]net.Conn{}}
		f.balancer = local.New(local.Config{
			Peer: "p", TTL: time.Hour, Probe: f.probe, Policy: fsm.Policy{Rules: []fsm.Rule{{Match: "*/*/*", Copies: copies}}},
		})
		defer func() { _ = f.balancer.Close() }()
		for _, id := range []lb.OriginID{"a", "b", "c"} {
			if err := f.balancer.Register(t.Context(), lb.Registration{Origin: routertest.StaticOrigin(id, string(id)+":1935", "")}); err != nil {
				t.Fatal(err)
			}
		}
		f.outcomes = outcome.NewLedger()
		f.router = routing.New(f.balancer, routing.Config{
			Dial: f.dial, CheckInterval: time.Second, PublisherGrace: grace, WaitsForUpstream: true, PlaceTimeout: placeTimeout,
			Admission: f, Outcomes: f.outcomes, Metrics: f.metrics, Log: slog.New(slog.NewTextHandler(&f.log, nil)),
		})
		go func() { _ = f.router.Run(t.Context()) }()
		t.Cleanup(func() { time.Sleep(time.Minute) }) // for the last checks
		synctest.Wait()
		test(t, f)
	})
}

func (*fleet) Decides(bool) bool { return false }

func (f *fleet) Admit(_ context.Context, _ uint64, r proxy.Request) (bool, error) {
	f.hear(r, "publish")
	return false, nil
}

func (f *fleet) Left(_ uint64, r proxy.Request, _ proxy.Usage) { f.hear(r, "unpublish") }

func (f *fleet) hear(r proxy.Request, call string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if r.Publish && !r.NeverPublished {
		f.hooks = append(f.hooks, call)
	}
}

func (f *fleet) inflict(what fault, ids ...lb.OriginID) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, id := range ids {
		f.faults[id] = what
		if what == restart || what == kill {
			for _, conn := range f.conns[id] {
				_ = conn.Close()
			}
		}
	}
}

func (f *fleet) faultOf(id lb.OriginID) fault {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.faults[id]
}

func (f *fleet) pingCount() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.pings
}

func (f *fleet) probe(ctx context.Context, o lb.Origin) error {
	switch f.faultOf(o.ID) {
	case lineDown:
		return health.Checker{Dial: f.dial}.CheckPort(ctx, o.Endpoints.RTMP[0])
	case kill, unseen:
		return syscall.ECONNREFUSED
	case hang, vanish:
		<-ctx.Done()
		return ctx.Err()
	case wedge:
		if o.Static { // a whole probe, which the origin's API answers
			return nil
		}
		<-ctx.Done()
		return lb.ErrSilentPort
	default:
		return nil
	}
}

func (f *fleet) dial(ctx context.Context, _, addr string) (net.Conn, error) {
	id := lb.OriginID(addr[:1])
	if fault := f.faultOf(id); fault == vanish || fault == cutOff || fault == lineDown {
		<-ctx.Done()
	}
	if ctx.Err() != nil {
		return nil, &net.OpError{Op: "dial", Err: ctx.Err()}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.faults[id] == kill {
		return nil, syscall.ECONNREFUSED
	}
	if f.faults[id] == noDescriptors {
		return nil, syscall.EMFILE
	}
	client, server := net.Pipe()
	f.conns[id] = append(f.conns[id], server)
	go f.serve(id, server)
	return client, nil
}

// serve answers the handshake, then pings. A pipe keeps the boundaries of writes.
func (f *fleet) serve(id lb.OriginID, conn net.Conn) {
	if f.faultOf(id) == wedge {
		_, _ = io.Copy(io.Discard, conn)
		return
	}
	if f.faultOf(id) != hang && rtmpwire.Accept(conn) != nil {
		return
	}
	buf := make([]byte, 4096)
	for {
		n, err := conn.Read(buf)
		switch {
		case err != nil:
			return
		case f.faultOf(id) == hang, f.faultOf(id) == cutOff, f.faultOf(id) == lineDown, buf[7] == 5: // it sends no acknowledgements
		default:
			f.mu.Lock()
			f.pings++
			f.mu.Unlock()
			buf[n-5] = 7 // PingResponse, in two parts
			_, _ = conn.Write(buf[n-18 : n-2])
			_, _ = conn.Write(buf[n-2 : n])
		}
	}
}

// client is a session that has carried media.
type client struct {
	proxy.Session
	changes atomic.Int32
}

func (f *fleet) open(r proxy.Request) *client {
	f.t.Helper()
	r.Stream = stream
	r.Protocol = lb.RTMP
	r.Kind = cmp.Or(r.Kind, "rtmp")
	r.Client = request().Client
	s, err := f.router.Open(f.t.Context(), r)
	if err != nil {
		f.t.Fatal(err)
	}
	c := &client{Session: s}
	s.Count(1, 1)
	s.Watch(func() { c.changes.Add(1) })
	context.AfterFunc(s.Context(), func() {
		time.Sleep(time.Second) // a protocol takes time to say goodbye
		s.End(nil)
	})
	time.Sleep(time.Millisecond)
	return c
}

func (f *fleet) publisher() *client { return f.open(proxy.Request{Publish: true, Movable: true}) }

func (f *fleet) player() *client { return f.open(proxy.Request{Movable: true}) }

func (c *client) closedByOrigin() error { return c.Recover(c.Context(), c.Origin(), io.EOF) }

// target requires that the client was told of a target with a role.
func (c *client) target(t *testing.T, role proxy.Role) lb.Origin {
	t.Helper()
	time.Sleep(time.Second)
	for _, target := range c.Targets() {
		if target.Role == role && c.changes.Swap(0) > 0 {
			return target.Origin
		}
	}
	t.Fatalf("targets = %+v; want to be told of one with role %d", c.Targets(), role)
	return lb.Origin{}
}

// wait returns for how long AwaitPublisher lets the client wait.
func (c *client) wait() time.Duration {
	began := time.Now()
	ended := make(chan struct{})
	c.AwaitPublisher(func() { close(ended) })
	<-ended
	return time.Since(began)
}

func requireErr(t *testing.T, what string, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("%s: %v; want %v", what, got, want)
	}
}
