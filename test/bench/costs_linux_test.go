//go:build full

package bench

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"srsx/test/kit/loadtest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

// costs are resource counts that do not depend on the machine's speed or load.
type costs struct {
	calls   float64 // system calls per frame or datagram
	mallocs float64 // allocations per frame or datagram
	held    float64 // KB a session
}

const (
	costSessions = 100
	costRate     = 50 // frames per second and session; enough to outweigh the allocations of a scrape
	costWindow   = 2 * time.Second
)

// TestCosts checks limits that are a little above the current costs. Lower them when the
// costs fall.
func TestCosts(t *testing.T) {
	t.Parallel()

	for _, c := range []struct {
		kind  loadtest.Kind
		limit costs
	}{
		{loadtest.Publish, costs{2.8, 0.8, 40}},
		{loadtest.Play, costs{2.8, 0.8, 40}},
		{loadtest.FLV, costs{2.8, 0.8, 40}},
	} {
		t.Run(c.kind.String(), func(t *testing.T) {
			t.Parallel()

			d := loadtest.Start(t)
			p := startProxy(t, d)
			idle := allocations(t, p)
			before := inUse(t, p)
			s := d.Open(t, loadtest.Clients{Kind: c.kind, Addr: protocolOf(c.kind).pick(p.RTMP, p.HTTP), Count: costSessions, AtOnce: maxConnecting})
			got := costs{held: (inUse(t, p) - before) / costSessions / 1000}
			stop := s.Start(loadtest.Load{Frame: 8333, PerSecond: costRate})
			bad := 0
			got.measure(t, p, idle, func() int {
				tally := s.Take()
				bad += tally.Lost + tally.Bad
				return tally.Frames
			})
			if lost := stop(); lost+bad > 0 {
				t.Errorf("%d frames are lost, %d skipped or corrupted", lost, bad)
			}
			got.require(t, c.limit)
		})
	}
	t.Run("one stream to many", func(t *testing.T) {
		t.Parallel()

		d := loadtest.Start(t)
		p := startProxy(t, d, "-role", "edge", "-edge-merge", "0ms")
		idle := allocations(t, p)
		before := inUse(t, p)
		s := d.Fan(t, loadtest.Clients{Kind: loadtest.Play, Addr: p.RTMP, Count: 5 * costSessions, AtOnce: maxConnecting})
		got := costs{held: (inUse(t, p) - before) / (5 * costSessions) / 1000}
		stop := s.Start(loadtest.Load{Frame: 8333, PerSecond: 30, Group: 60})
		got.measure(t, p, idle, func() int { return s.Take().Frames })
		stop()
		got.require(t, costs{1.3, 0.8, 40})
	})
	t.Run("playlists", func(t *testing.T) {
		t.Parallel()

		d := loadtest.Start(t)
		p := startProxy(t, d)
		idle := allocations(t, p)
		v := d.Watch(t, p.HTTP, 2, false)
		stop := v.Start(loadtest.Load{})
		var got costs
		got.measure(t, p, idle, func() int { return v.Take().Frames })
		stop()
		got.require(t, costs{calls: 11, mallocs: 70})
	})
	for _, kind := range udpKinds() {
		t.Run(kind.name, func(t *testing.T) {
			t.Parallel()

			row := udpRow{kind: kind, to: up, flows: costSessions}
			l := &lane{row: row, relay: relaySrsx, origin: startUDPOrigin(t, kind.answer)}
			p, at := row.startPeer(t, peertest.Binary(), l.origin)
			idle := allocations(t, p)
			before := inUse(t, p)
			openLane(t, l, at, kind.joins(t, p, up))
			got := costs{held: (inUse(t, p) - before) / costSessions / 1000}
			done := make(chan struct{})
			var sending sync.WaitGroup
			sending.Go(func() { l.stream(done) })
			got.measure(t, p, idle, func() int { return l.end().take().got })
			close(done)
			sending.Wait()
			got.require(t, costs{1, 0.8, 60})
		})
	}
}

// TestSessionsAreSmall limits the memory that a session retains and that its setup
// allocates. Garbage from setup fragments the heap.
//
// A session grows by up to 1.5 KB in its first half minute, as the peer measures its health and its load.
// The limits on retained memory are 0.4 KB above the final size, so a late reading passes too.
func TestSessionsAreSmall(t *testing.T) {
	const sessions = 2000 // enough to outweigh the measurement's overhead
	for _, c := range []struct {
		kind                loadtest.Kind
		retained, allocated float64 // KB
	}{
		{loadtest.Publish, 12.2, 36},
		{loadtest.Play, 12.2, 31},
		{loadtest.FLV, 10.5, 29},
	} {
		t.Run(c.kind.String(), func(t *testing.T) {
			d := loadtest.Start(t)
			p := startProxy(t, d)
			before := liveHeap(t, p)
			setup := setupCost(t, p, "go_memstats_alloc_bytes_total", sessions, func(count int) {
				s := d.Open(t, loadtest.Clients{Kind: c.kind, Addr: protocolOf(c.kind).pick(p.RTMP, p.HTTP), Count: count, AtOnce: maxConnecting})
				t.Cleanup(s.Close)
			}) / 1000

			waittest.Eventually(t, "the peer has judged every stream", func() bool {
				return p.Metric(t, "srsx_streams_by_health", "") == sessions
			})

			retained := (liveHeap(t, p) - before) / sessions / 1000
			t.Logf("a session retains %.1f KB of %.1f allocated in setup", retained, setup)
			if retained > c.retained || setup > c.allocated {
				t.Errorf("want at most %v of %v", c.retained, c.allocated)
			}
		})
	}
}

// TestSetupCosts limits the system calls and allocations of a new session. It leaves out the calls
// whose number depends on the machine's load: waits, reads, accepts, the loops' writes of media, and
// the getsockopt with which the peer measures its sessions each second.
func TestSetupCosts(t *testing.T) {
	const traced, counted = 500, 2000 // sessions; the second outweighs the allocations of a scrape
	const socketCalls = "trace=socket,connect,getsockname,getpeername,setsockopt,write,fcntl,epoll_ctl,close"
	for _, c := range []struct {
		kind           loadtest.Kind
		calls, mallocs float64
	}{
		{loadtest.Publish, 36, 400},
		{loadtest.Play, 31, 310},
		{loadtest.FLV, 25, 270},
	} {
		t.Run(c.kind.String(), func(t *testing.T) {
			d := loadtest.Start(t)
			p := startProxy(t, d)
			open := func(count int) {
				d.Open(t, loadtest.Clients{Kind: c.kind, Addr: protocolOf(c.kind).pick(p.RTMP, p.HTTP), Count: count, AtOnce: maxConnecting})
			}

			calls, _ := traceCalls(t, p.PID(), socketCalls, func() int {
				open(traced)

				return traced
			})
			mallocs := setupCost(t, p, "go_memstats_mallocs_total", counted, open)

			t.Logf("%.1f system calls and %.0f allocations to set up a session", float64(calls)/traced, mallocs)
			if float64(calls)/traced > c.calls || mallocs > c.mallocs {
				t.Errorf("want at most %v and %v", c.calls, c.mallocs)
			}
		})
	}
}

// setupCost opens sessions in batches, and returns what one session of the cheapest batch adds to a counter.
// A peer also allocates about 2 KB a second for each open session, to measure it. That comes in bursts, and
// the total would have more of them on a slow machine.
func setupCost(t *testing.T, p *peertest.Peer, counter string, sessions int, open func(count int)) float64 {
	t.Helper()

	const batch = 250 // a scrape adds under 1 KB to each

	cheapest := math.Inf(1)
	for range sessions / batch {
		before := p.Metric(t, counter, "")
		open(batch)
		cheapest = min(cheapest, p.Metric(t, counter, "")-before)
	}

	return cheapest / batch
}

// inUse returns the memory that Go's heap and stacks take, in bytes.
func inUse(t *testing.T, p *peertest.Peer) float64 {
	t.Helper()
	return least(func() float64 {
		p.Footprint(t) // pools are empty after the second collection
		return p.Footprint(t).Heap + p.Metric(t, "go_memstats_stack_inuse_bytes", "")
	})
}

// liveHeap returns the bytes of a peer's objects that are in use.
func liveHeap(tb testing.TB, p *peertest.Peer) float64 {
	tb.Helper()
	return least(func() float64 {
		p.Footprint(tb) // see inUse
		p.Footprint(tb)
		return p.Metric(tb, "go_memstats_heap_alloc_bytes", "")
	})
}

// least returns the smallest of several memory readings. Each includes up to three
// compressors of 850 KB from the scrape itself.
func least(read func() float64) float64 {
	const readings = 6
	smallest := read()
	for range readings - 1 {
		smallest = min(smallest, read())
	}
	return smallest
}

// allocations counts a peer's allocations during costWindow, including the scrape's.
func allocations(t *testing.T, p *peertest.Peer) float64 {
	t.Helper()
	before := p.Metric(t, "go_memstats_mallocs_total", "")
	time.Sleep(costWindow)
	return p.Metric(t, "go_memstats_mallocs_total", "") - before
}

// measure sets the costs per frame, less the allocations of an idle peer. arrived returns
// the number of frames since its last call.
func (c *costs) measure(t *testing.T, p *peertest.Peer, idle float64, arrived func() int) {
	t.Helper()
	time.Sleep(warmup)
	arrived()
	c.mallocs = max(0, allocations(t, p)-idle) / float64(arrived())
	calls, frames := systemCalls(t, p.PID(), arrived)
	c.calls = float64(calls) / float64(frames)
}

// systemCalls counts a process's system calls with strace, and the frames that arrive in the
// same period.
func systemCalls(t *testing.T, pid int, arrived func() int) (calls, frames int) {
	t.Helper()
	return traceCalls(t, pid, "trace=all", func() int {
		arrived()
		time.Sleep(costWindow)
		return arrived()
	})
}

// traceCalls counts the system calls that an expression of strace selects while work runs. work returns
// the number of frames, datagrams or sessions.
func traceCalls(t *testing.T, pid int, selection string, work func() int) (calls, units int) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "calls")
	tracer := peertest.Run(t, peertest.Command{Path: "strace", Args: []string{
		"-c", "-f", "-e", selection, "-U", "calls,name", "-o", file, "-p", strconv.Itoa(pid),
	}})
	waittest.Within(t, 30*time.Second, "strace has all threads", func() bool { return strings.Contains(tracer.Output(), "attached") })
	units = work()
	tracer.Signal(t, syscall.SIGINT)
	tracer.Code(t, 30*time.Second)
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	_, err = fmt.Sscanf(lines[len(lines)-1], "%d total", &calls)
	if err != nil || units == 0 {
		t.Fatalf("%d units of work; strace: %v in\n%s", units, err, text)
	}
	t.Logf("for %d frames, datagrams or sessions:\n%s", units, text)
	return calls, units
}

func (c costs) require(t *testing.T, limit costs) {
	t.Helper()
	t.Logf("%.2f system calls and %.3f allocations a frame or datagram, %.1f KB a session", c.calls, c.mallocs, c.held)
	if c.calls > limit.calls || c.mallocs > limit.mallocs || c.held > limit.held {
		t.Errorf("want at most %v, %v and %v", limit.calls, limit.mallocs, limit.held)
	}
}
