package routing

import (
	"errors"
	"net"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"srsx/lb"
	"srsx/proxy"
)

// metrics are the figures of media sessions. None has a label per stream or
// client, so that their number does not grow with use.
type metrics struct {
	opened    *prometheus.CounterVec   // kind, direction
	ended     *prometheus.CounterVec   // kind, direction, reason
	refusals  *prometheus.CounterVec   // kind, direction, reason
	dials     *prometheus.CounterVec   // protocol, result
	dialTime  *prometheus.HistogramVec // protocol
	places    *prometheus.CounterVec   // protocol, result
	placeTime *prometheus.HistogramVec // protocol
}

func newMetrics(registerer prometheus.Registerer) *metrics {
	counter := func(name, help string, labels ...string) *prometheus.CounterVec {
		return prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, labels)
	}
	histogram := func(name, help string) *prometheus.HistogramVec {
		return prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: name, Help: help,
			Buckets: prometheus.ExponentialBuckets(0.0005, 3, 10), // 0.5 ms to 10 s
		}, []string{"protocol"})
	}
	m := &metrics{
		opened:    counter("srsx_sessions_opened_total", "Media sessions admitted.", "kind", "direction"),
		ended:     counter("srsx_sessions_ended_total", "Media sessions ended, by reason.", "kind", "direction", "reason"),
		refusals:  counter("srsx_refusals_total", "Media sessions refused, by reason.", "kind", "direction", "reason"),
		dials:     counter("srsx_dials_total", "Connections to origins tried, by result.", "protocol", "result"),
		dialTime:  histogram("srsx_dial_seconds", "Time that a connection to an origin took, also in vain."),
		places:    counter("srsx_placements_acquired_total", "Placements asked of the backend, by result.", "protocol", "result"),
		placeTime: histogram("srsx_placement_acquire_seconds", "Time that the backend took to answer."),
	}
	registerer.MustRegister(m.opened, m.ended, m.refusals, m.dials, m.dialTime, m.places, m.placeTime)
	return m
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
	case isRefused(err):
		return "refused"
	default:
		return "error"
	}
}

func (m *metrics) placed(protocol lb.Protocol, took time.Duration, err error) {
	m.placeTime.WithLabelValues(protocol.String()).Observe(took.Seconds())
	m.places.WithLabelValues(protocol.String(), placeResult(err)).Inc()
}

func placeResult(err error) string {
	switch {
	case err == nil:
		return "ok"
	case errors.Is(err, lb.ErrNoOrigin):
		return "no_origin"
	case errors.Is(err, lb.ErrUndecided):
		return "undecided"
	case errors.Is(err, lb.ErrLimit):
		return "limit"
	default:
		return "error"
	}
}

// refused counts by the words of the refusal, which are few and fixed.
func (m *metrics) refused(r proxy.Request, err error) {
	m.refusals.WithLabelValues(r.Kind, r.Direction(), proxy.RefusalOf(err).Reason).Inc()
}
