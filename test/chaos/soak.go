//go:build linux

package chaos

import (
	"context"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"srsx/test/peertest"
)

// Sample is the total resource usage of all peers at one time.
type Sample struct {
	After      time.Duration
	Usage      peertest.Footprint
	Placements int
	Snapshot   int // bytes of the agreed state
	Operations int // answered so far
}

// samples is the number of rows in a soak report.
const samples = 12

// Soak runs client churn and samples resource usage. Use [Growth] to check the samples for a trend.
// The final heap profiles are saved as test artifacts.
func Soak(tb testing.TB, duration time.Duration) (taken []Sample, violations []string) {
	tb.Helper()
	f := startFleet(tb, "", Setup{Datagrams: true})
	before := f.footprints(tb)
	watched := newMedia(f)
	clients := newClients(f)
	replicas := newReplicas(f)
	hls := hlsViewers{clients: clients}
	srt := srtClients{fleet: f}
	rtc := rtcClients{clients: clients}
	leave := inBackground(tb, watched.churn, hls.run, srt.run, rtc.run, clients.run, replicas.follow)
	began := time.Now()
	for len(taken) < samples {
		pause(tb, time.Until(began.Add(duration*time.Duration(len(taken)+1)/samples)))
		now := f.sample(tb, clients, time.Since(began))
		taken = append(taken, now)
		if most := stateLimit(now.Placements); now.Snapshot > most {
			f.violated("after %v the agreed state has %d bytes for %d placements; want %d at most", now.After, now.Snapshot, now.Placements, most)
		}
	}
	f.expect(waitTimeout, "media comes by HLS, SRT and WebRTC", func() bool {
		return hls.segments.Load() > 0 && srt.messages.Load() > 0 && rtc.packets.Load() > 0
	})
	leave()
	_, violations = f.finish(tb, before, clients, replicas)
	for i := range fleetSize {
		f.peer(i).HeapProfile(tb, filepath.Join(tb.ArtifactDir(), fmt.Sprintf("peer%d.heap", i)))
	}
	return taken, violations
}

// stateLimit bounds the snapshot size in bytes. Ended streams must leave nothing behind.
func stateLimit(placements int) int {
	const others, each = 2 << 10, 100 // origins and members; one placement with its holders
	return others + each*placements
}

// churn repeatedly connects all media clients and disconnects them together.
func (m *media) churn(ctx context.Context) {
	const stay = 20 * time.Second
	for ctx.Err() == nil {
		visit, leave := context.WithTimeout(ctx, stay)
		m.run(visit)
		leave()
	}
}

func (f *Fleet) sample(tb testing.TB, c *clients, after time.Duration) Sample {
	tb.Helper()
	s := Sample{After: after}
	for _, one := range f.footprints(tb) {
		s.Usage.Goroutines += one.Goroutines
		s.Usage.Descriptors += one.Descriptors
		s.Usage.Heap += one.Heap
	}
	state := f.fetchState(tb, 0)
	s.Placements = state.Len()
	var size counter
	_, _ = state.Snapshot().WriteTo(&size) // cannot fail
	s.Snapshot = int(size)
	s.Operations, _ = c.results()
	return s
}

// counter counts written bytes.
type counter int

func (c *counter) Write(p []byte) (int, error) {
	*c += counter(len(p))
	return len(p), nil
}

// Growth returns a metric's relative increase from the first half of the samples to the second. It
// skips the first sample as warm-up.
func Growth(taken []Sample, of func(peertest.Footprint) float64) float64 {
	half := len(taken) / 2
	return average(taken[half:], of)/average(taken[1:half], of) - 1
}

func average(taken []Sample, of func(peertest.Footprint) float64) float64 {
	sum := 0.0
	for _, s := range taken {
		sum += of(s.Usage)
	}
	return sum / float64(len(taken))
}
