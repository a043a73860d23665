package sessions

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"srsx/lb"
)

// StreamTraffic is the traffic of one stream at this peer.
type StreamTraffic struct {
	Stream   lb.Stream
	Sessions int
	In, Out  int64 // bytes a second, from publishers and to players
}

// trafficInterval is the shortest measuring interval. Calls within it get the previous result.
const trafficInterval = time.Second

// trafficMeter computes rates from the byte counters on demand, so it costs nothing while unused.
type trafficMeter struct {
	mu      sync.Mutex // guards what follows
	at      time.Time
	seen    map[uint64]counters // by session
	streams []StreamTraffic
}

func (m *trafficMeter) read(sessions []*Entry, now time.Time) []StreamTraffic {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.streams != nil && now.Sub(m.at) < trafficInterval {
		return m.streams
	}
	seen := make(map[uint64]counters, len(sessions))
	streams := make(map[lb.Stream]*StreamTraffic)
	for _, s := range sessions {
		before := m.seen[s.ID]
		since := m.at
		if s.Started.After(since) {
			since = s.Started
		}
		count := counters{in: s.in.Load(), out: s.out.Load()}
		seen[s.ID] = count
		sum := streams[s.Request.Stream]
		if sum == nil {
			sum = &StreamTraffic{Stream: s.Request.Stream}
			streams[s.Request.Stream] = sum
		}
		sum.Sessions++
		seconds := max(now.Sub(since), trafficInterval).Seconds()
		if !s.IsPull() {
			sum.In += int64(float64(count.in-before.in) / seconds)
		}
		sum.Out += int64(float64(count.out-before.out) / seconds)
	}
	m.at = now
	m.seen = seen
	m.streams = make([]StreamTraffic, 0, len(streams))
	for _, sum := range streams {
		m.streams = append(m.streams, *sum)
	}
	slices.SortFunc(m.streams, func(a, b StreamTraffic) int {
		return cmp.Or(cmp.Compare(b.In+b.Out, a.In+a.Out), a.Stream.Compare(b.Stream))
	})
	return m.streams
}

type (
	counters struct{ in, out, open int64 }
	labels   struct{ kind, direction string }
	totals   map[labels]counters
)

// add adds a session's bytes. open is 1 for an open session and 0 for an ended one.
func (t totals) add(e *Entry, open int64) {
	key := labels{string(e.Request.Kind), e.Request.Direction()}
	sum := t[key]
	t[key] = counters{sum.in + e.in.Load(), sum.out + e.out.Load(), sum.open + open}
}

func (t totals) export(metrics chan<- prometheus.Metric) {
	names := []string{"kind", "direction"}
	open := prometheus.NewDesc("srsx_sessions", "Media sessions open.", names, nil)
	bytes := prometheus.NewDesc("srsx_media_bytes_total", "Media bytes, in from publishers and out to players.", names, nil)
	byFlow := make(map[labels]int64)
	for key, sum := range t {
		metrics <- prometheus.MustNewConstMetric(open, prometheus.GaugeValue, float64(sum.open), key.kind, key.direction)
		byFlow[labels{key.kind, "in"}] += sum.in
		byFlow[labels{key.kind, "out"}] += sum.out
	}
	for key, n := range byFlow {
		metrics <- prometheus.MustNewConstMetric(bytes, prometheus.CounterValue, float64(n), key.kind, key.direction)
	}
}
