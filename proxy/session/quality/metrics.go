package quality

import (
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"srsx/lb"
)

// MaxSeries bounds the streams of one peer that get series of their own.
const MaxSeries = 1000

// SelectSeries chooses the streams that get series of their own. nil chooses none.
func (m *Monitor) SelectSeries(matches func(lb.Stream) bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.series = matches
}

// Collect is a [prometheus.CollectorFunc]. A peer counts the streams that it judges, so the sum over all
// peers has each publisher once.
func (m *Monitor) Collect(metrics chan<- prometheus.Metric) {
	for _, metric := range m.metrics() {
		metrics <- metric
	}
}

func (m *Monitor) metrics() (all []prometheus.Metric) {
	m.mu.Lock()
	defer m.mu.Unlock()
	all = m.clientMetrics()
	counts := make(map[Verdict]int)
	var chosen []lb.Stream
	for name, s := range m.streams {
		if s.isOwner {
			counts[s.status.Verdict]++
		}
		if m.series != nil && s.isLive() && m.series(name) {
			chosen = append(chosen, name)
		}
	}
	byVerdict := prometheus.NewDesc("srsx_streams_by_health", "Live streams that this peer judges, by verdict.", []string{"verdict"}, nil)
	for _, v := range verdicts {
		all = append(all, prometheus.MustNewConstMetric(byVerdict, prometheus.GaugeValue, float64(counts[v]), string(v)))
	}
	slices.SortFunc(chosen, lb.Stream.Compare) // so that the same streams stay within the limit
	descs := newSeriesDescs()
	for _, name := range chosen[:min(len(chosen), MaxSeries)] {
		all = descs.appendStream(all, name.Short(), m.streams[name])
	}
	return all
}

// seriesDescs describes the series of single streams.
type seriesDescs struct {
	health, viewers, behind, bitRate, frameRate, lag, roundTrip, loss, pauses *prometheus.Desc
}

func newSeriesDescs() seriesDescs {
	desc := func(name, help string, labels ...string) *prometheus.Desc {
		return prometheus.NewDesc(name, help, append([]string{"stream"}, labels...), nil)
	}
	return seriesDescs{
		health:    desc("srsx_stream_health", "1 for the stream's verdict.", "verdict"),
		viewers:   desc("srsx_stream_viewers", "Viewers at this peer."),
		behind:    desc("srsx_stream_viewers_behind", "Viewers at this peer that do not keep up."),
		bitRate:   desc("srsx_stream_bits_per_second", "Bit rate that arrives."),
		frameRate: desc("srsx_stream_frames_per_second", "Pictures that arrive."),
		lag:       desc("srsx_stream_lag_seconds", "How far the stream has fallen behind, compared with its lowest delay so far."),
		roundTrip: desc("srsx_stream_round_trip_seconds", "Round trip to the encoder."),
		loss:      desc("srsx_stream_loss_ratio", "Share of the encoder's packets that are lost or out of order."),
		pauses:    desc("srsx_stream_pauses_total", "Pauses of the media."),
	}
}

// appendStream leaves out what is unknown.
func (d *seriesDescs) appendStream(all []prometheus.Metric, name string, s *stream) []prometheus.Metric {
	gauge := func(desc *prometheus.Desc, value float64, labels ...string) {
		all = append(all, prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, value, append([]string{name}, labels...)...))
	}
	gauge(d.viewers, float64(s.viewers))
	gauge(d.behind, float64(s.behind))
	if !s.isOwner {
		return all
	}
	gauge(d.health, 1, string(s.status.Verdict))
	if s.source == nil {
		return all
	}
	t := s.source.window().totals()
	encoder, _ := s.source.legs(minute{})
	gauge(d.bitRate, float64(s.source.bitRate()))
	if s.source.hasPictures {
		gauge(d.frameRate, t.perSecond(t.pictures))
	}
	if encoder.LagMS != nil {
		gauge(d.lag, float64(*encoder.LagMS)/1000)
	}
	if encoder.RoundTripMS != nil {
		gauge(d.roundTrip, *encoder.RoundTripMS/1000)
	}
	if encoder.Loss != nil {
		gauge(d.loss, *encoder.Loss)
	}
	return append(all, prometheus.MustNewConstMetric(d.pauses, prometheus.CounterValue, float64(s.source.pauses), name))
}
