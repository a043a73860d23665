package edge

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"srsx/lb"
)

// Monitor lists the pulls of all protocols and is their [prometheus.Collector]. The zero value is ready.
type Monitor struct {
	mu     sync.Mutex // guards what follows
	pulls  []pullSet
	others []func() []PullInfo
}

// pullSet is a [Pulls] of any stream type.
type pullSet interface {
	stats() stats
	drain()
}

// PullInfo describes one pull.
type PullInfo struct {
	Stream  lb.Stream
	Kind    string // flv, ts, srt, webrtc or hls
	Started time.Time
	Viewers int   // now
	Joined  int   // viewers since the start
	Buffer  int64 // bytes cached for late viewers
}

// HitRatio is the share of viewers that found the pull already open.
func (p PullInfo) HitRatio() float64 { return float64(p.Joined-1) / float64(max(p.Joined, 1)) }

func (b *Monitor) add(set pullSet) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.pulls = append(b.pulls, set)
}

// AddList adds pulls that have their own metrics, such as those of the HLS cache, to the list.
func (b *Monitor) AddList(list func() []PullInfo) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.others = append(b.others, list)
}

// Drain makes each pull end with its last viewer instead of lingering.
func (b *Monitor) Drain() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, set := range b.pulls {
		set.drain()
	}
}

// Pulls returns the pulls, sorted by stream.
func (b *Monitor) Pulls() (infos []PullInfo) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, set := range b.pulls {
		infos = append(infos, set.stats().open...)
	}
	for _, list := range b.others {
		infos = append(infos, list()...)
	}
	slices.SortFunc(infos, func(a, b PullInfo) int {
		return cmp.Or(cmp.Compare(a.Stream.String(), b.Stream.String()), cmp.Compare(a.Kind, b.Kind))
	})
	return infos
}

// Describe implements [prometheus.Collector].
func (*Monitor) Describe(descs chan<- *prometheus.Desc) {
	prometheus.CollectorFunc(stats{}.collect).Describe(descs)
}

// Collect implements [prometheus.Collector].
func (b *Monitor) Collect(metrics chan<- prometheus.Metric) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, set := range b.pulls {
		set.stats().collect(metrics)
	}
}

// stats describes the pulls of one kind.
type stats struct {
	kind                    string
	open                    []PullInfo
	opened, joined, refused uint64 // totals: pulls, viewers, viewers that got a cached refusal
}

func (s stats) collect(metrics chan<- prometheus.Metric) {
	var viewers, buffer float64
	for _, p := range s.open {
		viewers += float64(p.Viewers)
		buffer += float64(p.Buffer)
	}
	gauge := func(name, help string, value float64) {
		metrics <- prometheus.MustNewConstMetric(prometheus.NewDesc(name, help, []string{"kind"}, nil), prometheus.GaugeValue, value, s.kind)
	}
	gauge("srsx_edge_pulls", "Streams fetched from upstream.", float64(len(s.open)))
	gauge("srsx_edge_viewers", "Viewers of pulled streams.", viewers)
	gauge("srsx_edge_buffer_bytes", "Media cached for late viewers.", buffer)
	requests := prometheus.NewDesc("srsx_edge_requests_total", "Viewer requests by result: hit, miss or refused.", []string{"kind", "result"}, nil)
	for result, count := range map[string]uint64{"hit": s.joined - s.opened, "miss": s.opened, "refused": s.refused} {
		metrics <- prometheus.MustNewConstMetric(requests, prometheus.CounterValue, float64(count), s.kind, result)
	}
}
