package hls

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"srsx/proxy/http/hls/store"
)

// metrics are those of the cache.
type metrics struct {
	hits, misses, bypasses prometheus.Counter
}

// newMetrics panics if they are registered already. registerer may be nil.
func newMetrics(registerer prometheus.Registerer, cache *store.Cache) metrics {
	answers := promauto.With(registerer).NewCounterVec(prometheus.CounterOpts{
		Name: "srsx_hls_cache_answers_total",
		Help: "Responses to HLS viewers: hit (cached or arriving), miss (fetched for all viewers) or bypass (fetched for one).",
	}, []string{"result"})

	promauto.With(registerer).NewGaugeFunc(prometheus.GaugeOpts{
		Name: "srsx_hls_cache_bytes", Help: "Size of the HLS cache.",
	}, func() float64 { return float64(cache.Used()) })

	return metrics{hits: answers.WithLabelValues("hit"), misses: answers.WithLabelValues("miss"), bypasses: answers.WithLabelValues("bypass")}
}

// count counts a response from the cache and returns its X-Cache value.
func (m *metrics) count(found lookup) string {
	if found.hit {
		m.hits.Inc()
		return "HIT"
	}
	m.misses.Inc()
	return "MISS"
}
