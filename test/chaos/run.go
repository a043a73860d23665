//go:build linux

package chaos

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"srsx/fsm"
	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

// Config of a [Run].
type Config struct {
	// Binary is the srsx to test. Empty selects a build that suits the nemesis.
	Binary  string
	Nemesis Nemesis
}

// quietPeriod is the fault-free time before and after the nemesis.
const quietPeriod = 2 * time.Second

// Run starts a cluster, injects the fault under load and reports violations. It fails the test only
// if setup or fault injection fails.
func Run(tb testing.TB, c Config) Report {
	tb.Helper()
	if c.Binary == "" {
		c.Binary = buildFor(tb, c.Nemesis.Setup)
	}
	f := startFleet(tb, c.Binary, c.Nemesis.Setup)
	before := f.footprints(tb)
	watched := newMedia(f)
	clients := newClients(f)
	replicas := newReplicas(f)
	// Media connects first. The other clients use all free CPU time, and on a busy machine the
	// handshakes would then time out again and again.
	stopMedia := inBackground(tb, watched.run)
	watched.awaitFlow()
	newcomers := newNewcomers(clients)
	stopClients := inBackground(tb, clients.run, newcomers.run, replicas.follow, witness{tb, f, watched, newcomers}.run)
	watched.resetStats()
	pause(tb, quietPeriod)

	clients.setHealthy(false)
	newcomers.beginFault()
	agreed := f.fetchState(tb, f.leader(tb))
	f.runFault(tb, c, newcomers)
	ended := time.Now()
	f.awaitConverged()
	watched.awaitFlow()
	report := Report{Nemesis: c.Nemesis.Name, Wait: newcomers.longestWait(), Recovery: time.Since(ended)}
	clients.setHealthy(true)
	pause(tb, quietPeriod)
	var cut []string
	report.FramesLost, report.LongestGap, cut = watched.losses()
	lost := newcomers.lost(agreed, f.fetchState(tb, f.leader(tb)))
	stopClients() // first, because status rightly reports the peers that they overload
	f.awaitFine(tb, ended)
	stopMedia()
	report.Operations, report.Violations = f.finish(tb, before, clients, replicas)
	report.Violations = slices.Concat(report.Violations, cut, lost)
	return report
}

// runFault injects the fault and ends it. While a quorum remains, new streams must still be placed.
func (f *Fleet) runFault(tb testing.TB, c Config, n *newcomers) {
	tb.Helper()
	const limit = 20 * time.Second // allows for elections on a busy machine
	voters := f.voters(tb)
	end := c.Nemesis.Inject(tb, f)
	injected := time.Now()
	pause(tb, cmp.Or(c.Nemesis.Duration, 8*time.Second))
	if f.hasQuorum(voters) {
		f.expect(limit, "a new stream is placed in spite of "+c.Nemesis.Name, func() bool { return n.admittedSince(injected) })
	}
	end()
}

// finish waits until placements and resources are released, and returns the results.
func (f *Fleet) finish(tb testing.TB, before []peertest.Footprint, c *clients, s *replicas) (checked int, violations []string) {
	tb.Helper()
	s.settle(tb.Context(), "no placement remains after all clients have left", func(s *fsm.State) bool {
		f.playOrphans(tb, c, s)
		return s.Len() == 0
	})
	leaks := f.leaks(tb, before)
	checked, violations = c.results()
	return checked, slices.Concat(violations, f.violations(), leaks)
}

// inBackground runs the functions until stop is called or the test ends.
func inBackground(tb testing.TB, run ...func(context.Context)) (stop func()) {
	tb.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	for _, r := range run {
		running.Go(func() { r(ctx) })
	}
	stop = sync.OnceFunc(func() { cancel(); running.Wait() })
	tb.Cleanup(stop)
	return stop
}

func pause(tb testing.TB, d time.Duration) {
	tb.Helper()
	select {
	case <-tb.Context().Done():
	case <-time.After(d):
	}
}

// playOrphans briefly plays each orphaned stream. A lost peer's placements would otherwise take
// much longer to expire.
func (f *Fleet) playOrphans(tb testing.TB, c *clients, s *fsm.State) {
	tb.Helper()
	ctx, leave := context.WithCancel(tb.Context())
	defer c.players.Wait()
	defer leave()
	for p := range s.Placements() {
		if p.Orphaned {
			_, _, _ = c.play(ctx, f.peer(0), p.Stream.App+"/"+p.Stream.Name) // the next poll retries
		}
	}
}

// footprints returns each peer's resource usage.
func (f *Fleet) footprints(tb testing.TB) []peertest.Footprint {
	tb.Helper()
	all := make([]peertest.Footprint, fleetSize)
	for i := range all {
		all[i] = f.peer(i).Footprint(tb)
	}
	return all
}

// leaks reports a violation unless resource usage returns to the baseline. A leader has more
// connections and leadership moves, so peers are compared by rank.
//
// The margins cover a former leader's pooled connections, with a goroutine at each end, and the
// caches of recent log entries and events, which fill within an hour.
func (f *Fleet) leaks(tb testing.TB, before []peertest.Footprint) []string {
	tb.Helper()
	bySize := func(a, b peertest.Footprint) int { return cmp.Compare(a.Goroutines, b.Goroutines) }
	before = slices.SortedFunc(slices.Values(before), bySize)
	const (
		pooled = 3 * 2 * (fleetSize - 1) // connections
		latest = 6 << 20                 // bytes
	)
	for i := range before {
		before[i].Descriptors += pooled
		before[i].Goroutines += pooled
		before[i].Heap += latest
	}
	var now []peertest.Footprint
	released := waittest.Poll(waitTimeout, func() bool {
		now = slices.SortedFunc(slices.Values(f.footprints(tb)), bySize)
		for i := range now {
			if now[i].Exceeds(before[i]) {
				pause(tb, time.Second) // a footprint costs the peer a garbage collection
				return false
			}
		}
		return true
	})
	if released {
		return nil
	}
	return []string{fmt.Sprintf("the peers use %+v after all clients have left; want %+v at most", now, before)}
}
