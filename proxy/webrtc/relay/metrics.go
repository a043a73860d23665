package relay

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
)

type dropReason uint8

const (
	dropNone            dropReason = iota
	dropOther                      // neither STUN nor DTLS nor RTP
	dropLong                       // longer than maxDatagram
	dropMalformed                  // invalid STUN, or not an ICE check
	dropUnauthenticated            // from an unauthenticated path
	dropUnknown                    // unknown ufrag
	dropIntegrity                  // wrong password
	dropReplay                     // check already seen on another path
	dropEnded                      // session has ended
	dropFull                       // flow limit reached
	dropOrigin                     // invalid datagram from the origin, or no origin
	dropDirection                  // RTP from a player, or for an encoder
	dropKinds
)

// String returns the metric label.
func (d dropReason) String() string {
	return [dropKinds]string{
		"", "other", "long", "malformed", "stranger", "unknown", "integrity", "replay", "ended", "full", "origin", "wrong_direction",
	}[d]
}

type drops [dropKinds]atomic.Int64

func (d *drops) count(reason dropReason) { d[reason].Add(1) }

// Describe implements prometheus.Collector.
func (r *Relay) Describe(descs chan<- *prometheus.Desc) { prometheus.DescribeByCollect(r, descs) }

// Collect implements prometheus.Collector.
func (r *Relay) Collect(metrics chan<- prometheus.Metric) {
	flows := prometheus.NewDesc("srsx_webrtc_flows", "WebRTC sessions with media at this peer.", nil, nil)
	dropped := prometheus.NewDesc("srsx_webrtc_dropped_total", "Dropped datagrams, by reason.", []string{"reason"}, nil)
	metrics <- prometheus.MustNewConstMetric(flows, prometheus.GaugeValue, float64(r.Flows()))
	for reason := dropNone + 1; reason < dropKinds; reason++ {
		metrics <- prometheus.MustNewConstMetric(dropped, prometheus.CounterValue, float64(r.drops[reason].Load()), reason.String())
	}
}
