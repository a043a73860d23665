package hls

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"srsx/proxy/http/hls/store"
)

// Metrics are the metrics of the cache.
type Metrics struct {
	hits, misses, bypasses prometheus.Counter
	store                  atomic.Pointer[store.Store] // nil: none yet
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
		if s := m.store.Load(); s != nil {
			return float64(s.Cache.Used())
		}

		return 0
	}))
	return m
}

// count counts a response from the cache and returns its X-Cache value.
func (m *Metrics) count(found lookup) string {
	if found.hit {
		m.hits.Inc()
		return "HIT"
	}
	m.misses.Inc()
	return "MISS"
}
