package handover

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/local"
	"srsx/lb/shared"
	"srsx/proxy"
	"srsx/proxy/gate/show"
	"srsx/proxy/origin/health"
	"srsx/proxy/session/routing"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/routertest"
	"srsx/test/kit/waittest"
)

func TestMain(m *testing.M) { proxytest.VerifyMain(m) }

// process stands for one process of a peer.
type process struct {
	balancer    *local.Balancer
	router      *routing.Router
	shows       *show.Register
	ports       *Ports
	predecessor *Predecessor                 // nil for the first process
	beforeState func()                       // optional
	answer      func([]byte) ([]byte, error) // optional; see [Successor.Answer]
}

func start(t *testing.T, snapshot []byte) process {
	t.Helper()
	config := local.Config{Peer: "p", TTL: time.Hour, Probe: health.Checker{}.Check}
	if snapshot != nil {
		state, err := fsm.Restore(bytes.NewReader(snapshot))
		if err != nil {
			t.Fatal(err)
		}
		config.Previous = state
	}
	config.Store = shared.New(shared.Config{Schema: show.Tables()})
	b := local.New(config)
	t.Cleanup(func() { _ = b.Close() })

	shows := show.NewRegister(config.Store, guardedName("private"), slog.New(slog.DiscardHandler))
	router := routing.New(b, routing.Config{PlaceTimeout: 20 * time.Second, PublisherGrace: time.Hour, Shows: shows})

	return process{ports: Inherit(""), balancer: b, router: router, shows: shows}
}

// guardedName guards the streams with one name.
type guardedName string

func (n guardedName) IsGuarded(stream lb.Stream) bool { return stream.Name == string(n) }

func (p process) open(t *testing.T, name string, publish bool) proxy.Session {
	t.Helper()
	s, err := p.router.Open(t.Context(), proxy.Request{
		Stream: lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: name}, Protocol: lb.RTMP, Kind: "rtmp", Publish: publish,
		Client: netip.MustParseAddrPort("192.0.2.7:1000"),
	})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// fork returns the ports that a successor would inherit.
func fork(t *testing.T, old *Ports) (*Successor, *Ports) {
	t.Helper()
	ports := Inherit("")
	successor, err := old.newSuccessor(func(files []*os.File) error {
		for _, f := range files {
			fd, err := unix.FcntlInt(f.Fd(), unix.F_DUPFD_CLOEXEC, 0)
			if err != nil {
				return err
			}
			ports.inherited[f.Name()] = os.NewFile(uintptr(fd), f.Name())
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = successor.close() })
	return successor, ports
}

// restart hands over to a new process, which opens its ports with listen.
func restart(t *testing.T, old process, listen ...func(*Ports)) process {
	t.Helper()
	successor, ports := fork(t, old.ports)
	successor.Answer = old.answer
	for _, open := range listen {
		open(ports)
	}
	ctx := t.Context()
	handedOver := make(chan error, 1)
	var wg sync.WaitGroup
	t.Cleanup(wg.Wait)
	wg.Go(func() {
		_, err := successor.await(ctx, readyTimeout, func(m message) bool { return m.Ready })
		old.router.SetBalancer(successor.Balancer(old.balancer))
		_ = old.balancer.Close()
		if old.beforeState != nil {
			old.beforeState()
		}
		var snapshot bytes.Buffer
		err = errors.Join(err, old.balancer.SaveState(&snapshot))
		handedOver <- errors.Join(err, successor.HandOver(ctx, State{Snapshot: snapshot.Bytes(), Sessions: old.router.Running()}))
		successor.Run(ctx, old.router)
	})
	predecessor, state, err := ports.AwaitPredecessor(ctx)
	if err != nil {
		t.Fatal(err)
	}
	next := start(t, state.Snapshot)
	next.ports = ports
	next.predecessor = predecessor
	predecessor.Mirror(next.router, state.Sessions)
	err = predecessor.TakeOver(ctx)
	if err != nil {
		t.Fatal(err)
	}
	wg.Go(func() { predecessor.Run(ctx, next.router) })
	err = <-handedOver
	if err != nil {
		t.Fatal(err)
	}
	return next
}

func (p process) placement(t *testing.T, name string) lb.PlacementStatus {
	t.Helper()
	for placed := range p.balancer.Placements() {
		if placed.Stream.Name == name {
			return placed
		}
	}
	t.Fatalf("%s is not placed", name)
	return lb.PlacementStatus{}
}

func TestPredecessorSessionsAreMirrored(t *testing.T) {
	t.Parallel()
	old := start(t, nil)
	for _, id := range []lb.OriginID{"a", "b"} {
		if err := old.balancer.Register(t.Context(), lb.Registration{Origin: routertest.StaticOrigin(id, "127.0.0.1:1", "")}); err != nil {
			t.Fatal(err)
		}
	}
	encoder := old.open(t, "s", true)
	player := old.open(t, "s", false)
	other := old.open(t, "other", false)
	ended := old.open(t, "s", false)
	ended.End(nil)
	before := old.placement(t, "s")

	next := restart(t, restart(t, old)) // mirrors of mirrors
	now := next.placement(t, "s")
	if now.Origin != before.Origin || now.Generation != before.Generation || now.Sessions != 2 || !now.Publishing {
		t.Errorf("placement is %+v; want that of before, %+v, with 2 sessions", now, before)
	}

	encoder.Count(1000, 0)
	waittest.Eventually(t, "the bytes are counted", func() bool {
		for _, s := range next.router.Sessions() {
			if s.Publish && s.BytesIn == 1000 && s.Client.Port() == 1000 {
				return true
			}
		}
		return false
	})

	if err := next.balancer.Forget(t.Context(), lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "other"}); err != nil {
		t.Fatal(err)
	}
	for _, s := range next.router.Sessions() {
		if s.Stream.Name == "other" {
			next.router.End(s.ID, proxy.ErrForgotten)
		}
	}
	<-other.Context().Done()
	if cause := context.Cause(other.Context()); !errors.Is(cause, proxy.ErrForgotten) {
		t.Errorf("session ended by %v; want %v", cause, proxy.ErrForgotten)
	}
	other.End(nil)

	player.End(io.EOF)
	encoder.End(io.EOF)
	waittest.Eventually(t, "the last session is gone", func() bool {
		total, _ := next.router.Counts()
		p := next.placement(t, "s")
		return total == 0 && p.Sessions == 0 && !p.Publishing && len(p.Holders) == 0
	})
}

func TestSessionThatAnAnswerEndsIsGoneBeforeTheResponse(t *testing.T) {
	t.Parallel()
	old := start(t, nil)
	if err := old.balancer.Register(t.Context(), lb.Registration{Origin: routertest.StaticOrigin("a", "127.0.0.1:1", "")}); err != nil {
		t.Fatal(err)
	}
	channel := old.open(t, "s", true)
	old.answer = func([]byte) ([]byte, error) {
		channel.End(nil)
		return []byte("mark"), nil
	}
	next := restart(t, old)
	response, _ := next.predecessor.Ask(t.Context(), []byte("release"))
	if mirrors, _ := next.router.Counts(); string(response) != "mark" || mirrors != 0 {
		t.Errorf("response %q with %d mirrors; want the mark, and none", response, mirrors)
	}
}

func TestSuccessorPlacesForEarlierConnections(t *testing.T) {
	t.Parallel()
	old := start(t, nil)
	next := restart(t, old)
	if err := next.balancer.Register(t.Context(), lb.Registration{Origin: routertest.StaticOrigin("a", "127.0.0.1:1", "")}); err != nil {
		t.Fatal(err)
	}
	late := old.open(t, "late", true)
	if late.Origin().ID != "a" {
		t.Errorf("origin is %q; want a", late.Origin().ID)
	}
	waittest.Eventually(t, "the successor knows the session", func() bool { return next.placement(t, "late").Sessions == 1 })
	late.End(nil)
	waittest.Eventually(t, "the successor knows its end", func() bool { return next.placement(t, "late").Sessions == 0 })
}

func TestRequestDuringHandoverIsServed(t *testing.T) {
	t.Parallel()
	old := start(t, nil)
	waiting := make(chan proxy.Session, 1)
	asks := make(chan struct{})
	old.beforeState = func() {
		go func() {
			close(asks)
			waiting <- old.open(t, "early", true) // there is no origin yet
		}()
		<-asks
		time.Sleep(10 * time.Millisecond) // makes it likely that the request comes first; either order is valid
	}
	next := restart(t, old)
	if err := next.balancer.Register(t.Context(), lb.Registration{Origin: routertest.StaticOrigin("a", "127.0.0.1:1", "")}); err != nil {
		t.Fatal(err)
	}
	session := <-waiting
	waittest.Eventually(t, "the successor knows the session", func() bool { return next.placement(t, "early").Sessions == 1 })
	session.End(nil)
}

func TestSuccessorKeepsOnlyConfiguredPorts(t *testing.T) {
	listen := func(p *Ports, flag string) net.Listener {
		ln, err := p.ListenTCP(t.Context(), flag, "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = ln.Close() })
		return ln
	}
	old := start(t, nil)
	rtmp := listen(old.ports, "rtmp")
	http := listen(old.ports, "http")
	next := restart(t, old, func(p *Ports) { listen(p, "rtmp") })
	defer runtime.KeepAlive(next) // finalizers would close the files
	for ln, wantOpen := range map[net.Listener]bool{rtmp: true, http: false} {
		_ = ln.Close()
		conn, err := net.Dial("tcp", ln.Addr().String())
		if err == nil {
			_ = conn.Close()
		}
		if (err == nil) != wantOpen {
			t.Errorf("dial %s: %v; want open = %t", ln.Addr(), err, wantOpen)
		}
	}
}

func TestSuccessorThatExitsEarlyIsReported(t *testing.T) {
	lock, err := os.Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = lock.Close() }()
	cmd := exec.Command("sh", "-c", `test "$SRSX_INHERITED" = "link;lock" && exit 7`)
	cmd.Env = []string{EnvInherited + "=stale"}
	_, err = Inherit("").StartSuccessor(t.Context(), cmd, lock)
	if err == nil || !strings.Contains(err.Error(), "exit status 7") {
		t.Errorf("StartSuccessor = %v; want exit status 7", err)
	}
}
