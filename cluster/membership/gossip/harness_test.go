package gossip_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
	"uuid"

	"github.com/hashicorp/memberlist"
	"go.uber.org/goleak"

	"srsx/cluster/membership/gossip"
	"srsx/test/kit/waittest"
)

// TestMain checks for leaked goroutines. memberlist's probes outlive Shutdown by seconds.
func TestMain(m *testing.M) {
	// Go's race detector can crash if two processors run timers of one synctest bubble at once
	// (https://go.dev/issue/78156), and memberlist has many tickers. One processor still shows races.
	runtime.GOMAXPROCS(1)
	code := m.Run()
	var err error
	waittest.Poll(20*time.Second, func() bool {
		err = goleak.Find()
		return err == nil
	})
	if err != nil && code == 0 {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

const (
	clusterA = "aaaaaaaa-0000-4000-8000-000000000001"
	clusterB = "bbbbbbbb-0000-4000-8000-000000000002"
	timeout  = 60 * time.Second // generous, for a loaded machine
)

// peer is a Gossip under test, with its log and the changes that it signaled.
type peer struct {
	*gossip.Gossip
	network *network
	cfg     gossip.Config
	log     *logBuffer
	stop    func() // without leaving

	mu    sync.Mutex
	views [][]gossip.Member // Members after each signal of Changed
}

// start runs a peer on a free port of loopback until the test ends.
func start(tb testing.TB, name string, change ...func(*gossip.Config)) *peer {
	tb.Helper()
	return (*network)(nil).start(tb, name, change...)
}

// start runs a peer on the network, or on real sockets if n is nil.
func (n *network) start(tb testing.TB, name string, change ...func(*gossip.Config)) *peer {
	tb.Helper()
	cfg := gossip.Config{
		Meta: gossip.Meta{
			ID: uuid.New().String(), Name: name, Version: "1.0", Commands: 1, Epoch: 1,
			ClusterAddr: name + ".test:12026", SystemAddr: name + ".test:12025",
		},
		Label:  "srsx",
		Listen: "127.0.0.1:0",
		Rejoin: 200 * time.Millisecond,
	}
	cfg.Tune(fastTimers)
	for _, c := range change {
		c(&cfg)
	}
	return run(tb, n, cfg)
}

func run(tb testing.TB, n *network, cfg gossip.Config) *peer {
	tb.Helper()
	p := &peer{network: n, cfg: cfg, log: &logBuffer{}}
	p.cfg.Log = slog.New(slog.NewTextHandler(p.log, nil))
	cfg = p.cfg
	if n != nil {
		n.attach(&cfg)
	}
	g, err := gossip.Open(tb.Context(), cfg)
	if err != nil {
		tb.Fatalf("open %s: %v", cfg.Meta.Name, err)
	}
	p.Gossip = g
	ctx, cancel := context.WithCancel(context.Background())
	var tasks sync.WaitGroup
	tasks.Go(func() { _ = g.Serve(ctx) })
	tasks.Go(func() { p.collect(ctx) })
	p.stop = sync.OnceFunc(func() {
		cancel()
		tasks.Wait()
		if err := g.Close(); err != nil {
			tb.Errorf("close %s: %v", cfg.Meta.Name, err)
		}
	})
	tb.Cleanup(p.stop)
	return p
}

// restart stops the peer and starts it with the same identity and the next epoch.
func (p *peer) restart(t *testing.T, change ...func(*gossip.Config)) *peer {
	t.Helper()
	p.stop()
	cfg := p.cfg
	cfg.Meta.Epoch++
	for _, c := range change {
		c(&cfg)
	}
	return run(t, p.network, cfg)
}

func (p *peer) collect(ctx context.Context) {
	for {
		select {
		case <-p.Changed():
			p.mu.Lock()
			p.views = append(p.views, p.Members())
			p.mu.Unlock()
		case <-ctx.Done():
			return
		}
	}
}

// signaled reports whether a matching member was listed after some signal.
func (p *peer) signaled(match func(gossip.Member) bool) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.ContainsFunc(slices.Concat(p.views...), match)
}

// lastView returns the members as of the latest signal.
func (p *peer) lastView() []gossip.Member {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.views) == 0 {
		return nil
	}
	return p.views[len(p.views)-1]
}

func (p *peer) member(name string) (gossip.Member, bool) {
	all := p.Members()
	i := slices.IndexFunc(all, func(m gossip.Member) bool { return m.Name == name })
	if i < 0 {
		return gossip.Member{}, false
	}
	return all[i], true
}

// sees reports whether a member of this name is in this state.
func (p *peer) sees(name string, state gossip.State) bool {
	m, ok := p.member(name)
	return ok && m.State == state
}

func (p *peer) joins(t *testing.T, others ...*peer) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	for _, o := range others {
		if err := p.Join(ctx, o.Addr().String()); err != nil {
			t.Fatalf("%s joins %s: %v", p.cfg.Meta.Name, o.cfg.Meta.Name, err)
		}
	}
}

func joinWithin(t *testing.T, p *peer, d time.Duration, seeds ...string) error {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	return p.Join(ctx, seeds...)
}

// requireRefusal joins until the error contains all texts. An attempt that times out has no reason,
// so each gets twice the time of the last.
func requireRefusal(t *testing.T, p *peer, seeds []string, texts ...string) {
	t.Helper()
	var err error
	limit := 300 * time.Millisecond
	defer func() {
		if t.Failed() {
			t.Logf("last attempt: %v", err)
		}
	}()
	waittest.Eventually(t, fmt.Sprintf("%s is refused for %q", p.cfg.Meta.Name, texts), func() bool {
		err = joinWithin(t, p, limit, seeds...)
		limit *= 2
		if err == nil {
			t.Fatalf("Join of %s by %s = nil; want an error", seeds, p.cfg.Meta.Name)
		}
		return !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(err.Error(), text) })
	})
	if strings.Contains(err.Error(), "\n") {
		t.Errorf("Join = %v; want one line", err)
	}
}

// fastTimers makes memberlist detect a failure in one second instead of ten.
func fastTimers(c *memberlist.Config) {
	c.ProbeInterval = 200 * time.Millisecond
	c.ProbeTimeout = 100 * time.Millisecond
	c.GossipInterval = 20 * time.Millisecond
	c.GossipToTheDeadTime = 500 * time.Millisecond
	c.PushPullInterval = 500 * time.Millisecond
}

// logBuffer keeps what a peer logged.
type logBuffer struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (l *logBuffer) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.Write(b)
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.String()
}

func (l *logBuffer) lines() int { return strings.Count(l.String(), "\n") }

func inCluster(id string) func(*gossip.Config) {
	return func(c *gossip.Config) { c.Meta.Cluster = id }
}

func listenOn(addr netip.AddrPort) func(*gossip.Config) {
	return func(c *gossip.Config) { c.Listen = addr.String() }
}

func freshPort(c *gossip.Config) { c.Listen = "127.0.0.1:0" }
