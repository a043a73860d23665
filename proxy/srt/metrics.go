package srt

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"srsx/proxy/srt/wire"
)

type dropReason int

const (
	dropSize      dropReason = iota // shorter than a header, or longer than maxDatagram
	dropMalformed                   // invalid handshake
	dropCookie                      // conclusion without a valid cookie
	dropForeign                     // known socket ID from the wrong address
	dropUnknown                     // unknown socket ID
	dropDirection                   // media from a player, or for an encoder
	numDropReasons
)

func (d dropReason) String() string {
	return [numDropReasons]string{"size", "malformed", "cookie", "foreign_address", "unknown_id", "wrong_direction"}[d]
}

// Metrics are the SRT-specific metrics.
type Metrics struct {
	dropped  [numDropReasons]prometheus.Counter
	rejects  *prometheus.CounterVec // reason
	halfOpen prometheus.Gauge
}

// NewMetrics registers the metrics, unless registerer is nil. It panics on duplicates.
func NewMetrics(registerer prometheus.Registerer) *Metrics {
	factory := promauto.With(registerer)
	drops := factory.NewCounterVec(prometheus.CounterOpts{
		Name: "srsx_srt_packets_dropped_total", Help: "Dropped SRT packets, by reason.",
	}, []string{"reason"})
	m := &Metrics{
		rejects: factory.NewCounterVec(prometheus.CounterOpts{
			Name: "srsx_srt_rejections_total", Help: "SRT handshakes rejected, by libsrt's name for the reason.",
		}, []string{"reason"}),
		halfOpen: factory.NewGauge(prometheus.GaugeOpts{
			Name: "srsx_srt_half_open", Help: "SRT handshakes that wait for an origin.",
		}),
	}
	for reason := range numDropReasons {
		m.dropped[reason] = drops.WithLabelValues(reason.String())
	}
	return m
}

func (m *Metrics) drop(reason dropReason) { m.dropped[reason].Inc() }

// rejected labels by name to bound cardinality: origins may send any number.
func (m *Metrics) rejected(reason wire.Reason) { m.rejects.WithLabelValues(reason.Name()).Inc() }
