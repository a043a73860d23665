package routing

import (
	"errors"
	"net"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"srsx/lb"
	"srsx/proxy"
)

// metrics have no label for a stream or client, so their cardinality is bounded.
type metrics struct {
	opened    *prometheus.CounterVec   // kind, direction
	ended     *prometheus.CounterVec   // kind, direction, reason
	moved     *prometheus.CounterVec   // kind, direction, reason
	refusals  *prometheus.CounterVec   // kind, direction, reason
	dials     *prometheus.CounterVec   // protocol, result
	dialTime  *prometheus.HistogramVec // protocol
	places    *prometheus.CounterVec   // protocol, result
	placeTime *prometheus.HistogramVec // protocol
}

func newMetrics(registerer prometheus.Registerer) *metrics {
	counter := func(name, help string, labels ...string) *prometheus.CounterVec {
		return promauto.With(registerer).NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, labels)
	}
	histogram := func(name, help string) *prometheus.HistogramVec {
		return promauto.With(registerer).NewHistogramVec(prometheus.HistogramOpts{
			Name: name, Help: help,
			Buckets: prometheus.ExponentialBuckets(0.0005, 3, 10), // 0.5 ms to 10 s
		}, []string{"protocol"})
	}
	m := &metrics{
		opened:    counter("srsx_sessions_opened_total", "Media sessions admitted.", "kind", "direction"),
		ended:     counter("srsx_sessions_ended_total", "Media sessions ended, by reason.", "kind", "direction", "reason"),
		moved:     counter("srsx_sessions_moved_total", "Media sessions that went on at another origin, by reason.", "kind", "direction", "reason"),
		refusals:  counter("srsx_refusals_total", "Media sessions refused, by reason.", "kind", "direction", "reason"),
		dials:     counter("srsx_dials_total", "Connections to origins tried, by result.", "protocol", "result"),
		dialTime:  histogram("srsx_dial_seconds", "Duration of connection attempts to origins, including failed ones."),
		places:    counter("srsx_placements_acquired_total", "Requests for a stream's origin, by result.", "protocol", "result"),
		placeTime: histogram("srsx_placement_acquire_seconds", "Time that it took to find or choose a stream's origin."),
	}
	m.startAtZero()
	return m
}

// startAtZero creates the series that alerts use. Prometheus computes a rate from two samples, so it
// misses the events that create a series.
func (m *metrics) startAtZero() {
	for _, protocol := range lb.CarriesMedia.Protocols() {
		m.placeTime.WithLabelValues(protocol.String())
	}
	for _, cause := range []error{proxy.ErrForbidden, proxy.ErrNoDecision, lb.ErrUndecided, lb.ErrNoOrigin, lb.ErrLimit} {
		for direction, list := range proxy.CommonKinds() {
			for _, kind := range list {
				m.refusals.WithLabelValues(string(kind), direction, proxy.RefusalOf(cause).Reason)
			}
		}
	}
}

func (m *metrics) dialled(protocol lb.Protocol, took time.Duration, err error) {
	m.dialTime.WithLabelValues(protocol.String()).Observe(took.Seconds())
	m.dials.WithLabelValues(protocol.String(), dialResult(err)).Inc()
}

func dialResult(err error) string {
	netErr := net.Error(nil)
	switch {
	case err == nil:
		return "ok"
	case errors.As(err, &netErr) && netErr.Timeout():
		return "timeout"
	case errors.Is(err, syscall.ECONNREFUSED):
		return "refused"
	default:
		return "error"
	}
}

func (m *metrics) placed(protocol lb.Protocol, took time.Duration, err error) {
	m.placeTime.WithLabelValues(protocol.String()).Observe(took.Seconds())
	m.places.WithLabelValues(protocol.String(), proxy.AcquireResult(err)).Inc()
}

// refused uses the reason as a label. Reasons are few and fixed.
func (m *metrics) refused(r proxy.Request, err error) {
	m.refusals.WithLabelValues(string(r.Kind), r.Direction(), proxy.RefusalOf(err).Reason).Inc()
}
