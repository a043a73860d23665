package locate_test

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/locate"
	"srsx/test/kit/grouptest"
)

// run starts a peer. One whose name has one letter is an edge.
func run(t *testing.T, g *group.Group, upstream locate.Upstream) (l *locate.Locator, kill func()) {
	t.Helper()

	c := locate.Config{
		Group: g, Upstream: upstream, IsPublic: len(g.Self().Name) == 1,
		Regions: func() *locate.Regions { return new(locate.Regions) }, IsGuarded: func(lb.Stream) bool { return false },
	}
	if c.IsPublic {
		c.Measure = func() lb.EdgeReport { return idle(g.Self().Name) }
	}

	ctx, kill := context.WithCancel(t.Context())
	l = locate.New(c)
	go l.Run(ctx)

	return l, kill
}

func requireNamed(t *testing.T, l *locate.Locator, after time.Duration, want string) {
	t.Helper()
	time.Sleep(after)

	names := []byte(namesOf(l.Locate(t.Context(), lb.EdgeQuestion{Stream: "live/cam"})))
	slices.Sort(names)
	if string(names) != want {
		t.Fatalf("the edges are %q, want %q", names, want)
	}
}

func TestDeadAndStoppingEdgesGetNoViewers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		groups := grouptest.Mesh("proxy", "a", "b")
		proxy, _ := run(t, groups[0], nil)
		a, _ := run(t, groups[1], nil)
		b, kill := run(t, groups[2], nil)
		requireNamed(t, proxy, time.Second, "ab")

		undo := a.Leave(t.Context())
		requireNamed(t, proxy, 0, "b")
		undo()
		requireNamed(t, proxy, time.Second, "ab")

		kill()
		synctest.Wait()
		b.Leave(t.Context()) // as the predecessor of a hot restart does
		requireNamed(t, proxy, 0, "ab")
		requireNamed(t, proxy, 2600*time.Millisecond, "a")

		if loads := proxy.Loads(t.Context()); len(loads) != 2 || loads[1].State != lb.EdgeSilent {
			t.Errorf("the operator sees %+v; want b as silent", loads)
		}
	})
}

// A viewer that is sent away earlier is redirected in a circle.
func TestStoppingEdgeKeepsItsViewersUntilTheProxyKnows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		heard := make(chan struct{})
		slowProxy := func([]byte) ([]byte, error) {
			<-heard
			return nil, nil
		}

		edge, _ := run(t, grouptest.With("a", map[string]grouptest.Peer{"proxy": slowProxy}), nil)
		synctest.Wait()

		left := make(chan func(), 1)
		go func() { left <- edge.Leave(t.Context()) }()
		synctest.Wait()
		before := edge.OwnDrain().IsOn

		close(heard)
		undo := <-left
		after := edge.OwnDrain().IsOn

		undo()
		if undone := edge.OwnDrain().IsOn; before || !after || undone {
			t.Errorf("it drains before the proxy knows: %v; after that: %v; when the stop is undone: %v", before, after, undone)
		}
	})
}

func TestReportsNeedNoLeaderAndWaitForNoPeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		atProxy := group.New("proxy", "proxy")
		proxy, _ := run(t, atProxy, nil)

		backend := grouptest.Backend("a", map[string]grouptest.Peer{"proxy": nil, "frozen leader": nil})
		backend.AskLeader = func(ctx context.Context, _ []byte) ([]byte, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		backend.AskPeer = func(ctx context.Context, id string, message []byte) ([]byte, error) {
			if id == "proxy" {
				return atProxy.AnswerWithin(ctx, message)
			}

			return backend.AskLeader(ctx, message)
		}

		atEdge := group.New("a", "a")
		atEdge.Connect(backend)
		run(t, atEdge, nil)

		for range 100 {
			requireNamed(t, proxy, 110*time.Millisecond, "a")
		}
	})
}

func TestOneAddressCannotReserveAllRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, _ := run(t, group.New("a", "a"), nil)
		synctest.Wait()

		for _, c := range []struct {
			first    string
			wantRoom bool
		}{{"2001:db8::", true}, {"10.0.0.0", false}} {
			question := lb.EdgeQuestion{Stream: "live/cam", Listener: "http", Client: netip.MustParseAddr(c.first)}
			for range 2000 {
				question.Client = question.Client.Next()
				l.Locate(t.Context(), question)
			}

			if hasRoom := len(l.Locate(t.Context(), question)) > 0; hasRoom != c.wantRoom {
				t.Errorf("after 2000 addresses from %s on, the edge has room: %v", c.first, hasRoom)
			}
		}
	})
}

type link struct {
	to    *locate.Locator
	isCut atomic.Bool
}

var errCut = errors.New("cut")

func (l *link) Report(_ context.Context, report lb.EdgeReport) (lb.EdgeDrain, error) {
	if l.isCut.Load() {
		return lb.EdgeDrain{}, errCut
	}

	return lb.EdgeDrain{}, l.to.HandIn(report)
}

func (l *link) Locate(ctx context.Context, q lb.EdgeQuestion) ([]lb.EdgeSite, error) {
	if l.isCut.Load() {
		return nil, errCut
	}

	return l.to.Locate(ctx, q), nil
}

func TestOutsideEdgeIsKnownToAllPeersAndAsksItsUpstream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		groups := grouptest.Mesh("proxy", "a")
		proxy, _ := run(t, groups[0], nil)
		member, _ := run(t, groups[1], nil)
		upstream := &link{to: proxy}
		outside, _ := run(t, group.New("x", "x"), upstream)

		requireNamed(t, member, time.Second, "ax")
		requireNamed(t, outside, 0, "ax")

		upstream.isCut.Store(true)
		requireNamed(t, member, 3*time.Second, "a")
		requireNamed(t, outside, 0, "x")
	})
}

func TestMalformedReportsAreRefused(t *testing.T) {
	l := locate.New(locate.Config{Group: group.New("proxy", "proxy")})

	for name, change := range map[string]func(*lb.EdgeReport){
		"no name":        func(r *lb.EdgeReport) { r.Name = "" },
		"path in host":   func(r *lb.EdgeReport) { r.Host = "a.example/x" },
		"line break":     func(r *lb.EdgeReport) { r.Region = "eu\r\n" },
		"negative load":  func(r *lb.EdgeReport) { r.Sessions = -1 },
		"absurd rate":    func(r *lb.EdgeReport) { r.Pulls = []lb.EdgePull{{Rate: 1 << 60}} },
		"too many pulls": func(r *lb.EdgeReport) { r.Pulls = make([]lb.EdgePull, 10_000) },
	} {
		report := idle("a")
		change(&report)
		if l.HandIn(report) == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}
