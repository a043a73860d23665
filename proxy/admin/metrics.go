package admin

import (
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"srsx/lb"
)

// NewCollector returns the metrics of origins and placements. It reads the balancer at each
// scrape, so a removed origin leaves no series behind.
func NewCollector(b lb.Balancer) prometheus.Collector {
	info := prometheus.NewDesc("srsx_origin_info", "1, with the name of the origin: its device id, or else its id.", []string{"name", "origin"}, nil)
	up := prometheus.NewDesc("srsx_origin_up", "1 when the origin takes new streams, else 0.", []string{"origin"}, nil)
	state := prometheus.NewDesc("srsx_origin_state", "1 for the state that the origin is in, 0 for the others.", []string{"origin", "state"}, nil)
	streams := prometheus.NewDesc("srsx_origin_streams", "Streams placed on the origin.", []string{"origin"}, nil)
	weight := prometheus.NewDesc("srsx_origin_weight", "Weight of the origin.", []string{"origin"}, nil)
	placements := prometheus.NewDesc("srsx_placements", "Streams placed.", nil, nil)
	decisive := prometheus.NewDesc("srsx_decisive", "1 while new streams can be placed, 0 without a majority or Redis.", nil, nil)
	oneIf := map[bool]int{true: 1}
	return prometheus.CollectorFunc(func(metrics chan<- prometheus.Metric) {
		gauge := func(desc *prometheus.Desc, value int, labels ...string) {
			metrics <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, float64(value), labels...)
		}
		total := 0
		for _, o := range b.Origins() {
			id := string(o.ID)
			total += o.Streams
			for _, s := range []lb.OriginState{lb.Up, lb.Down, lb.Draining} {
				gauge(state, oneIf[o.State == s], id, s.String())
			}
			gauge(info, 1, strings.ToValidUTF8(o.Name(), "?"), id)
			gauge(up, oneIf[o.State == lb.Up], id)
			gauge(streams, o.Streams, id)
			gauge(weight, int(o.Weight), id)
		}
		gauge(placements, total)
		gauge(decisive, oneIf[b.Decisive() == nil])
	})
}
