package rtmp

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// Metrics are the metrics specific to RTMP.
type Metrics struct {
	exchanges *prometheus.CounterVec
}

// Values of the label "carried".
const (
	asChunks   = "chunks"   // passed through
	asMessages = "messages" // re-chunked
)

// NewMetrics registers the metrics, unless registerer is nil. It panics on a duplicate.
func NewMetrics(registerer prometheus.Registerer) *Metrics {
	return &Metrics{exchanges: promauto.With(registerer).NewCounterVec(prometheus.CounterOpts{
		Name: "srsx_rtmp_exchanges_total",
		Help: "RTMP sessions by how media is relayed: chunks (passed through) or messages (re-chunked, which costs more).",
	}, []string{"carried"})}
}
