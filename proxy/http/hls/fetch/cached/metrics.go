package cached

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"srsx/proxy/http/hls/store"
	"srsx/proxy/http/hls/store/cache"
)

// Metrics are the metrics of the cache.
type Metrics struct {
	hits, misses, bypasses prometheus.Counter
	cache                  atomic.Pointer[cache.Cache[any]] // nil: none yet
}

// NewMetrics creates and registers the metrics. It panics if they are registered already.
func NewMetrics(registerer prometheus.Registerer) *Metrics {
	answers := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "srsx_hls_cache_answers_total",
		Help: "Responses to HLS viewers: hit (cached or arriving), miss (fetched for all viewers) or bypass (fetched for one).",
	}, []string{"result"})
	m := &Metrics{
		hits: answers.WithLabelValues("hit"), misses: answers.WithLabelValues("miss"), bypasses: answers.WithLabelValues("bypass"),
	}

	registerer.MustRegister(answers, prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "srsx_hls_cache_bytes", Help: "Size of the HLS cache.",
	}, func() float64 {
		if c := m.cache.Load(); c != nil {
			return float64(c.Used())
		}

		return 0
	}))
	return m
}

// Watch makes the metrics show the size of a store.
func (m *Metrics) Watch(s *store.Store) { m.cache.Store(s.Cache) }

// count counts a response from the cache and returns its X-Cache value.
func (m *Metrics) count(found lookup) string {
	if found.hit {
		m.hits.Inc()
		return "HIT"
	}
	m.misses.Inc()
	return "MISS"
}
