//go:build full

package bench

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"srsx/test/kit/netns"
	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

const (
	// gossipSettles is longer than the time in which gossip exchanges extra state after a join.
	gossipSettles = 12 * time.Second
	restFor       = 5 * time.Second
	newStreams    = 40
	streamGap     = 200 * time.Millisecond
	playedStreams = 5
	players       = 20
)

// onOneHost runs 100 peers on loopback, with the default settings.
func onOneHost(b *testing.B, t *scaleTable) {
	(&largeFleet{}).measure(b, t, 23, 70)
}

// inRegions runs 50 peers on ten hosts, with a round trip of 100 ms between any two hosts. It needs no
// netem: this process delays each Ethernet frame, as it leaves one host and as it enters the other.
func inRegions(b *testing.B, t *scaleTable) {
	const regions, roundTrip = 10, 100 * time.Millisecond
	lan := netns.New(b)
	f := &largeFleet{}
	f.cluster.Env = []string{peertest.ClusterKey} // some regions have no seed
	for range regions {
		host := lan.Host(b)
		host.Delay(b, roundTrip/4)
		f.regions = append(f.regions, host)
	}
	f.measure(b, t, 20, 23)
}

// measure lets a fleet form, rest, place streams, play some, and lose two leaders while it plays.
func (f *largeFleet) measure(b *testing.B, t *scaleTable, proxies, edges int) {
	b.Helper()
	f.found(b)
	began := time.Now()
	f.grow(b, proxies, edges)
	t.add(fmt.Sprintf("%d peers start at once and join %d, until all are ready", proxies+edges, controlPeers), "%.1f s", time.Since(began).Seconds())
	f.startOrigins(b)
	time.Sleep(gossipSettles)
	f.measureRest(b, t)
	f.measurePlacing(b, t)

	a := newAudience(b)
	for i := range playedStreams {
		a.publish(b, f.proxies[i], fmt.Sprint("played", i))
	}
	for i := range players {
		a.play(b, f.edges[i*edges/players], fmt.Sprint("played", i%playedStreams))
	}
	a.awaitFrames(b)
	f.measureLoss(b, t, "killed", syscall.SIGKILL)
	time.Sleep(3 * time.Second) // a new leader first replicates to all
	f.measureLoss(b, t, "frozen", syscall.SIGSTOP)
	frames := a.awaitFrames(b)
	a.close()
	if !b.Failed() {
		t.add(fmt.Sprintf("%d streams, a player at each of %d edges, through both losses", playedStreams, players), "%d frames, none lost or changed", frames)
	}
}

// cpuDuring returns the CPU time of the leader, and of the median peer, while f runs.
func (f *largeFleet) cpuDuring(b *testing.B, run func()) (leader, typical time.Duration) {
	b.Helper()
	peers := f.peers()
	leads := f.leader(b)
	used := make([]time.Duration, len(peers))
	for i, p := range peers {
		used[i] = -cpuTime(b, p.PID())
	}
	run()
	for i, p := range peers {
		used[i] += cpuTime(b, p.PID())
	}
	if now := f.leader(b); now != leads {
		b.Errorf("the leader changed from %s to %s without a fault", leads.Node, now.Node)
	}
	return used[slices.Index(peers, leads)], median(used)
}

func percentOfCore(used, during time.Duration) float64 {
	return 100 * used.Seconds() / during.Seconds()
}

func (f *largeFleet) measureRest(b *testing.B, t *scaleTable) {
	b.Helper()
	leader, typical := f.cpuDuring(b, func() { time.Sleep(restFor) })
	t.add("at rest, share of a core: leader; median peer", "%.1f %%; %.1f %%", percentOfCore(leader, restFor), percentOfCore(typical, restFor))
	t.add("at rest, memory: leader; an edge", "%.0f MB; %.0f MB", anonMemory(b, f.leader(b).PID())/1e6, anonMemory(b, f.edges[0].PID())/1e6)
}

// measurePlacing publishes new streams at the proxies in turn, at a fixed rate. They send no media.
func (f *largeFleet) measurePlacing(b *testing.B, t *scaleTable) {
	b.Helper()
	ctx, closeAll := context.WithTimeout(b.Context(), time.Minute)
	defer closeAll()
	took := make([]time.Duration, newStreams)
	began := time.Now()
	leader, typical := f.cpuDuring(b, func() {
		var publishing sync.WaitGroup
		for i := range newStreams {
			publishing.Go(func() {
				asked := time.Now()
				if _, err := openPublisher(ctx, f.proxies[i%len(f.proxies)], fmt.Sprint("new", i)); err != nil {
					b.Error(err)
				}
				took[i] = time.Since(asked)
			})
			time.Sleep(streamGap)
		}
		publishing.Wait()
	})
	during := time.Since(began)
	p50, _, longest := quantiles(took)
	what := fmt.Sprintf("%d new streams a second", time.Second/streamGap)
	t.add(what+", share of a core: leader; median peer", "%.1f %%; %.1f %%", percentOfCore(leader, during), percentOfCore(typical, during))
	t.add(what+", from connect until the origin accepts: median; longest", "%d ms; %d ms", p50.Milliseconds(), longest.Milliseconds())
	for _, p := range f.peers() {
		waittest.Within(b, time.Minute, p.Node+" knows all streams", func() bool {
			return p.Metric(b, "srsx_placements", "") == newStreams
		})
	}
}

// measureLoss signals the leader and publishes a new stream at once. The leader stays away.
func (f *largeFleet) measureLoss(b *testing.B, t *scaleTable, how string, s syscall.Signal) {
	b.Helper()
	lost := f.leader(b)
	f.control = slices.DeleteFunc(f.control, func(p *peertest.Peer) bool { return p == lost })
	ctx, cancel := context.WithTimeout(b.Context(), time.Minute)
	defer cancel()
	began := time.Now()
	lost.Signal(b, s)
	accepted := make(chan time.Duration, 1)
	go func() {
		defer close(accepted)
		for ctx.Err() == nil { // an encoder reconnects after a refusal, and the time counts
			if _, err := openPublisher(ctx, f.proxies[len(f.proxies)-1], how); err == nil {
				accepted <- time.Since(began)
				return
			}
		}
	}()
	next := f.leader(b)
	elected := time.Since(began)
	took, ok := <-accepted
	if !ok {
		b.Fatalf("no new stream for a minute after the leader was %s", how)
	}
	t.add("leader "+how+": until another leads; until a new stream is accepted", "%d ms; %d ms", elected.Milliseconds(), took.Milliseconds())
	for _, p := range f.peers() {
		waittest.Within(b, time.Minute, p.Node+" follows "+next.Node, func() bool { return leaderAt(ctx, p) == next.Node })
	}
}
