package control

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy/channel"
	"srsx/proxy/channel/channelview"
)

// events makes the events of channels known at every peer. Each peer reads the changes of peers from
// its tables. Switches are not in the log, so their peer sends them to the others.
type events struct {
	config   *Config
	switches *prometheus.CounterVec
	unsent   chan channelview.ChannelEvent
	wake     chan struct{}
}

func newEvents(config *Config) *events {
	const maxUnsent = 1024
	return &events{config: config, switches: newSwitchCounter(), unsent: make(chan channelview.ChannelEvent, maxUnsent), wake: make(chan struct{}, 1)}
}

func (e *events) show(list ...channelview.ChannelEvent) {
	for _, event := range list {
		e.config.OnEvent(event)
	}
}

func (e *events) switched(name lb.Stream, s channel.Switch) {
	e.switches.WithLabelValues(string(s.Cause)).Inc()
	event := channelview.ChannelEvent{
		At: time.Now(), Kind: channelview.ChannelSwitched, Channel: name, Peer: e.config.Group.Self().Name, Input: s.To, Previous: s.From, Reason: s.Reason,
	}
	e.show(event)
	if e.config.Group.IsSingle() {
		return
	}
	select {
	case e.unsent <- event:
		jobs.Signal(e.wake)
	default: // the other peers miss it
	}
}

func (e *events) job() jobs.Job {
	return jobs.Job{Name: "channels.events", Wake: e.wake, Do: jobs.Func(e.spread)}
}

// spread sends a batch of switches to the other peers.
func (e *events) spread(ctx context.Context) {
	var batch []channelview.ChannelEvent
	for len(e.unsent) > 0 {
		batch = append(batch, <-e.unsent)
	}
	if len(batch) == 0 {
		return
	}

	telling, cancel := context.WithTimeout(ctx, askTimeout/2)
	defer cancel()
	callEvents.Tell(telling, e.config.Group.Others(), batch)

	jobs.Sleep(ctx, time.Duration(e.config.Group.Size())*spareInterval)
}

// compare shows the channels that have changed peers between two snapshots.
func (e *events) compare(old, next *snapshot) {
	for name, a := range next.assignments {
		if a.Peer != old.assignments[name].Peer {
			e.show(channelview.ChannelEvent{At: time.Now(), Kind: channelview.ChannelAssigned, Channel: name, Peer: a.Name, Reason: a.Reason})
		}
	}
}
