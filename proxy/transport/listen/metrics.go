package listen

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// Metrics count the connections of all listeners.
type Metrics struct {
	rejectedConns, acceptErrors *prometheus.CounterVec
	openConns                   *prometheus.GaugeVec
}

// NewMetrics registers the metrics with registerer, which may be nil.
func NewMetrics(registerer prometheus.Registerer) *Metrics {
	auto := promauto.With(registerer)
	return &Metrics{
		rejectedConns: auto.NewCounterVec(prometheus.CounterOpts{
			Name: "srsx_connections_rejected_total", Help: "Connections closed at once, by limit.",
		}, []string{"listener", "limit"}),
		acceptErrors: auto.NewCounterVec(prometheus.CounterOpts{
			Name: "srsx_accept_errors_total", Help: "Connections that could not be accepted.",
		}, []string{"listener"}),
		openConns: auto.NewGaugeVec(prometheus.GaugeOpts{Name: "srsx_connections", Help: "Client connections open."}, []string{"listener"}),
	}
}
