package control

import (
	"context"
	"fmt"
	"sync"

	"srsx/lb"
	"srsx/proxy/channel"
	"srsx/proxy/channel/channelview"
)

// Names implements admin.Channels.
func (c *Controller) Names() []lb.Stream { return c.catalog.now().names() }

// Describe implements admin.Channels. It asks the peer of each channel.
func (c *Controller) Describe(ctx context.Context, names ...lb.Stream) ([]channelview.Channel, error) {
	s := c.catalog.now()
	described := make([]channelview.Channel, len(names))
	positions := make(map[string][]int) // by peer
	for i, name := range names {
		if !s.has(name) {
			return nil, fmt.Errorf("channel %s: %w", name.Short(), lb.ErrNotFound)
		}
		peer := c.catalog.peerOf(s, name)
		if peer == "" {
			described[i] = c.outline(s, name, channelview.ChannelUnassigned, c.reports.whyUnassigned(name))
			continue
		}
		described[i] = c.outline(s, name, channelview.ChannelUnknown, s.assignments[name].Name+" does not answer")
		positions[peer] = append(positions[peer], i)
	}
	var calls sync.WaitGroup
	for peer, at := range positions {
		calls.Go(func() {
			var asked []lb.Stream
			for _, i := range at {
				asked = append(asked, names[i])
			}

			answer, _ := ask(ctx, c.config.Group, callStatus, peer, asked, askTimeout) // the outlines say that it is silent
			statuses := answer.Channels
			for n := range min(len(statuses), len(at)) {
				described[at[n]] = statuses[n]
			}
		})
	}
	calls.Wait()
	return described, nil
}

type statusAnswer struct {
	Channels []channelview.Channel `json:"status,omitempty"`
}

// ownStatus describes channels as this peer runs them, in their order.
func (c *Controller) ownStatus(names []lb.Stream) statusAnswer {
	s := c.catalog.now()
	described := make([]channelview.Channel, len(names))
	for i, name := range names {
		runner := c.runs.find(name)
		definition, isDefined := s.definitions[name]
		switch {
		case runner != nil:
			described[i] = withStatus(c.outline(s, name, "", ""), runner.Status())
		case !isDefined:
			described[i] = c.outline(s, name, channelview.ChannelOffAir, "the configuration of "+c.config.Group.Self().Name+" no longer has it")
		case s.assignments[name].Deaths.Paused:
			described[i] = c.outline(s, name, channelview.ChannelOffAir, whyPaused(name, s.assignments[name].Deaths))
		case definition.OnDemand:
			described[i] = c.runs.withLastRun(c.outline(s, name, channelview.ChannelIdle, "it has no viewers"), definition)
		default:
			described[i] = c.outline(s, name, channelview.ChannelStarting, "its peer has not started it yet")
		}
	}

	return statusAnswer{described}
}

// outline describes a channel from the configuration and the tables.
func (c *Controller) outline(s *snapshot, name lb.Stream, state, reason string) channelview.Channel {
	a := s.assignments[name]
	view := channelview.Channel{
		Stream: name.String(), Display: name.Short(), State: state, Reason: reason, Peer: a.Name, PeerReason: a.Reason,
		OnDemand: s.isOnDemand(name), Inputs: []channelview.ChannelInput{}, Outputs: []channelview.ChannelOutput{},
	}
	if c.config.Group.IsSingle() {
		view.Peer = c.config.Group.Self().Name
	}
	partState := channelview.ChannelIdle
	if state == channelview.ChannelUnknown {
		partState = state
	}
	spec := s.specOf(name)
	view.Pinned = spec.Pin.String()
	for _, input := range spec.Inputs {
		view.Inputs = append(view.Inputs, channelview.ChannelInput{Name: input.String(), State: partState, Pinned: input == spec.Pin})
	}
	for _, output := range spec.Outputs {
		view.Outputs = append(view.Outputs, channelview.ChannelOutput{Name: output.String(), State: partState})
	}
	return view
}

func withStatus(view channelview.Channel, status channel.Status) channelview.Channel {
	switch status.State {
	case channel.OnAir:
		view.State = channelview.ChannelOnAir
	case channel.Standby:
		view.State = channelview.ChannelStarting
	default:
		view.State = channelview.ChannelOffAir
	}

	view.Input = status.Input
	view.Reason = status.Reason
	view.Since = status.Since
	view.Switches = status.Switches
	view.Inputs = append(view.Inputs[:0], status.Inputs...)
	view.Outputs = append(view.Outputs[:0], status.Outputs...)

	view.Pinned = ""
	for _, in := range status.Inputs {
		if in.Pinned {
			view.Pinned = in.Name
		}
	}

	return view
}
