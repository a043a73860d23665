//go:build linux

package chaos

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"srsx/fsm"
	"srsx/test/kit/peertest"
)

// Sample is the total resource usage of all peers in one period of the soak.
type Sample struct {
	After      time.Duration
	Usage      peertest.Footprint // the mean of the readings after each event, with only the live heap
	Placements int
	Rows       int // in the tables of the agreed state, with tombstones
	Snapshot   int // bytes of the agreed state
	Operations int // answered so far
	Events     int // ended so far
}

const (
	samples = 12 // the most rows in a soak report

	// A leak grows with the sessions that have ended, so the soak has few at a time, and short ones.
	soakStreams = 5

	// Fixed rates keep the load the same when the machine gets more or less busy.
	streamPace = concurrentStreams * time.Second / 2 // two new streams a second
	eventPace  = 37 * time.Second                    // out of step with the churn of media clients
)

// soaker is a fleet under the load of a soak.
type soaker struct {
	fleet   *Fleet
	clients *clients
	events  *events
	began   time.Time
}

// Soak lets clients and [events] come and go, and samples resource usage. Use [Growth] to check the samples
// for a trend. The heap profiles of each sample are saved as test artifacts. An empty binary selects a build
// with short histories; those of any other binary fill for hours.
func Soak(t *testing.T, binary string, duration time.Duration) (taken []Sample, violations []string) {
	t.Helper()

	setup := Setup{Soak: true, ZeroTime: true}
	if binary == "" {
		binary = buildFor(t, setup)
	}

	f := startFleet(t, binary, setup)
	before := f.footprints(t)

	s := soaker{fleet: f, clients: newClients(f), events: newEvents(t, f)}
	s.clients.pace = streamPace
	replicas := newReplicas(f)
	hls := hlsViewers{clients: s.clients}
	srt := srtClients{fleet: f}
	rtc := rtcClients{clients: s.clients}

	leave := inBackground(t, newSoakMedia(f).churn, hls.run, srt.run, rtc.run, s.clients.run, replicas.follow)

	s.began = time.Now()
	for n := 1; time.Since(s.began) < duration; n++ {
		taken = append(taken, s.runUntil(t, duration*time.Duration(n)/samples))
		for _, p := range s.measured() {
			p.HeapProfile(t, filepath.Join(t.ArtifactDir(), fmt.Sprintf("%02d-%s.heap", n, p.Node)))
		}
	}

	f.expect(waitTimeout, "media comes by HLS, SRT and WebRTC", func() bool {
		return hls.segments.Load() > 0 && srt.messages.Load() > 0 && rtc.packets.Load() > 0
	})
	leave()

	s.events.finish(t, s.clients)
	_, violations = f.finish(t, before, s.clients, replicas)
	return taken, violations
}

// measured returns the peers that run for the whole soak.
func (s *soaker) measured() []*peertest.Peer {
	all := []*peertest.Peer{s.events.lasting}
	for i := range fleetSize {
		all = append(all, s.fleet.peer(i))
	}

	return all
}

// runUntil runs at least one event, and more until the soak has reached an age.
func (s *soaker) runUntil(t *testing.T, age time.Duration) Sample {
	t.Helper()

	var sum peertest.Footprint
	readings := 0
	for readings == 0 || time.Since(s.began) < age {
		next := time.Now().Add(eventPace)
		if !t.Run("event", s.events.run) {
			t.FailNow()
		}
		pause(t, time.Until(next))

		readings++
		for _, p := range s.measured() {
			one := p.Footprint(t)
			sum.Goroutines += one.Goroutines
			sum.Descriptors += one.Descriptors
			sum.Heap += p.LiveHeap(t) // after a second collection, which empties the pools
		}
	}

	return s.sample(t, peertest.Footprint{
		Goroutines: sum.Goroutines / readings, Descriptors: sum.Descriptors / readings, Heap: sum.Heap / float64(readings),
	})
}

// sample adds the agreed state to the usage, and checks the size of that state.
func (s *soaker) sample(tb testing.TB, usage peertest.Footprint) Sample {
	tb.Helper()

	state := s.fleet.fetchState(tb, 0)
	var size counter
	_, _ = state.Snapshot().WriteTo(&size) // cannot fail

	now := Sample{
		After: time.Since(s.began), Usage: usage, Placements: state.Len(), Rows: state.Tables().Len(), Snapshot: int(size),
		Events: s.events.count,
	}
	now.Operations, _ = s.clients.results()
	tb.Logf("%+v", now)

	if most := stateLimit(state); now.Snapshot > most {
		s.fleet.violated("after %v the agreed state has %d bytes for %d placements; want %d at most", now.After, now.Snapshot, now.Placements, most)
	}

	return now
}

// stateLimit bounds the snapshot size in bytes. Ended streams must leave nothing behind. The rows of
// tables have their own check in [events.finish].
func stateLimit(state *fsm.State) int {
	const others, each = 2 << 10, 100 // origins and members; one placement with its holders
	const framing = 3 + 9             // of a row: three lengths and the revision

	limit := others + each*state.Len()
	for row := range state.Tables().All() {
		limit += framing + len(row.Table) + len(row.Key) + len(row.Value)
	}

	return limit
}

// newSoakMedia returns the clients of the first soakStreams streams.
func newSoakMedia(f *Fleet) *media {
	m := newMedia(f)
	m.encoders = m.encoders[:soakStreams]
	m.players = slices.DeleteFunc(m.players, func(p *player) bool { return !slices.Contains(m.encoders, p.of) })

	return m
}

// churn repeatedly connects all media clients and disconnects them together.
func (m *media) churn(ctx context.Context) {
	const stay = 5 * time.Second
	for ctx.Err() == nil {
		visit, leave := context.WithTimeout(ctx, stay)
		m.run(visit)
		leave()
	}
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
