package rtmp

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// Metrics are the metrics specific to RTMP.
type Metrics struct {
	exchanges prometheus.Counter
}

// NewMetrics registers the metrics, unless registerer is nil. It panics on a duplicate.
func NewMetrics(registerer prometheus.Registerer) *Metrics {
	exchanges := promauto.With(registerer).NewCounterVec(prometheus.CounterOpts{
		Name: "srsx_rtmp_exchanges_total",
		Help: "Relayed RTMP sessions. All are carried as messages; chunks stays at 0.",
	}, []string{"carried"})
	exchanges.WithLabelValues("chunks") // for queries that name it
	return &Metrics{exchanges: exchanges.WithLabelValues("messages")}
}
