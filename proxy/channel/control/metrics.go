package control

import (
	"github.com/prometheus/client_golang/prometheus"

	"srsx/lb"
	"srsx/proxy/channel"
	"srsx/proxy/channel/channelview"
)

// The kinds of takeovers.
const (
	takeoverPlanned = "planned"
	takeoverLost    = "lost"
	takeoverRestart = "restart"
)

func newTakeoverCounter() *prometheus.CounterVec {
	counter := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "srsx_channel_takeovers_total", Help: "Channels that this peer has taken over from another peer or process.",
	}, []string{"kind"})
	for _, kind := range []string{takeoverPlanned, takeoverLost, takeoverRestart} {
		counter.WithLabelValues(kind)
	}
	return counter
}

func newSwitchCounter() *prometheus.CounterVec {
	counter := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "srsx_channel_switches_total", Help: "Changes of the input on air, in the channels of this peer.",
	}, []string{"cause"})
	for _, cause := range []channel.Cause{channel.Started, channel.Failed, channel.Returned, channel.Pinned, channel.Changed} {
		counter.WithLabelValues(string(cause))
	}
	return counter
}

// collect counts the channels of this peer, and their inputs and outputs, by state.
func (c *Controller) collect(metrics chan<- prometheus.Metric) {
	s := c.catalog.now()
	var own []lb.Stream
	for name := range s.definitions {
		if c.catalog.peerOf(s, name) == c.config.Group.Self().ID {
			own = append(own, name)
		}
	}
	channels := map[string]int{channelview.ChannelOnAir: 0, channelview.ChannelOffAir: 0}
	inputs := map[string]int{channel.Down: 0}
	outputs := map[string]int{channel.Down: 0}
	for _, status := range c.ownStatus(own).Channels {
		channels[status.State]++
		for _, input := range status.Inputs {
			inputs[input.State]++
		}
		for _, output := range status.Outputs {
			outputs[output.State]++
		}
	}
	gauge := func(name, help string, counts map[string]int) {
		desc := prometheus.NewDesc(name, help, []string{"state"}, nil)
		for state, count := range counts {
			metrics <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, float64(count), state)
		}
	}
	gauge("srsx_channels", "Channels that are assigned to this peer.", channels)
	gauge("srsx_channel_inputs", "Inputs of this peer's channels.", inputs)
	gauge("srsx_channel_outputs", "Outputs of this peer's channels.", outputs)
}
