package control

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"srsx/lb"
	"srsx/proxy/channel"
	"srsx/proxy/channel/channelview"
)

// events makes the events of channels known at every peer. Each peer reads the changes of peers from
// its tables. Switches are not in the log, so their peer sends them to the others.
type events struct {
	config   *Config
	switches *prometheus.CounterVec
	unsent   chan channelview.ChannelEvent
}

func newEvents(config *Config) *events {
	const maxUnsent = 1024
	return &events{config: config, switches: newSwitchCounter(), unsent: make(chan channelview.ChannelEvent, maxUnsent)}
}

func (e *events) show(list ...channelview.ChannelEvent) {
	for _, event := range list {
		e.config.OnEvent(event)
	}
}

func (e *events) switched(name lb.Stream, s channel.Switch) {
	e.switches.WithLabelValues(string(s.Cause)).Inc()
	event := channelview.ChannelEvent{
		At: time.Now(), Kind: channelview.ChannelSwitched, Channel: name, Peer: e.config.Name, Input: s.To, Previous: s.From, Reason: s.Reason,
	}
	e.show(event)
	if e.config.Group == nil {
		return
	}
	select {
	case e.unsent <- event:
	default: // the other peers miss it
	}
}

// spread sends the switches to the other peers in batches, until ctx ends.
func (e *events) spread(ctx context.Context) {
	for {
		var batch []channelview.ChannelEvent
		select {
		case <-ctx.Done():
			return
		case first := <-e.unsent:
			batch = append(batch, first)
		}
		for len(e.unsent) > 0 {
			batch = append(batch, <-e.unsent)
		}
		telling, cancel := context.WithTimeout(ctx, time.Second)
		e.config.Group.TellAll(telling, encode(question{Events: batch}))
		cancel()
		sleep(ctx, time.Duration(e.config.Group.Size())*spareInterval)
	}
}

// compare shows the channels that have changed peers between two snapshots.
func (e *events) compare(old, next *snapshot) {
	for name, a := range next.assignments {
		if a.Peer != old.assignments[name].Peer {
			e.show(channelview.ChannelEvent{At: time.Now(), Kind: channelview.ChannelAssigned, Channel: name, Peer: a.Name, Reason: a.Reason})
		}
	}
}
