package rtmp

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// Metrics are what the figures of sessions do not tell.
type Metrics struct {
	exchanges *prometheus.CounterVec // carried
}

// The ways to carry media, as labels.
const (
	asChunks   = "chunks"   // as they come
	asMessages = "messages" // made anew, since one side did not mean the same by chunks
)

// NewMetrics makes the metrics and registers them; nil registers nowhere. It panics when
// they are registered already, as that is a mistake of wiring.
func NewMetrics(registerer prometheus.Registerer) *Metrics {
	return &Metrics{exchanges: promauto.With(registerer).NewCounterVec(prometheus.CounterOpts{
		Name: "srsx_rtmp_exchanges_total",
		Help: "RTMP sessions whose media began, by how it is carried: chunks as they come, or messages in chunks made anew, which costs more.",
	}, []string{"carried"})}
}
