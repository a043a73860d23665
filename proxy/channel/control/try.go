package control

import (
	"context"
	"slices"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy/channel"
	"srsx/proxy/channel/channelview"
)

// tryQuestion asks a channel's peer to run it as for a viewer.
type tryQuestion struct {
	Channel lb.Stream `json:"channel"`
	Inputs  []string  `json:"inputs"` // digests
}

// Try implements admin.Channels. The channel's own peer connects, so a camera sees one connection and one login.
func (c *Controller) Try(ctx context.Context, name lb.Stream) {
	ctx, cancel := context.WithTimeout(ctx, slowTryTimeout)
	defer cancel()

	began := time.Now()
	for {
		s := c.catalog.now()
		q := tryQuestion{name, digestsOf(s.definitions[name].Inputs)}
		runs, _ := ask(ctx, c.config.Group, callTry, c.catalog.peerOf(s, name), q, askTimeout) // the next round repeats it
		if !jobs.Sleep(ctx, reportInterval) {
			return
		}

		described, err := c.Describe(ctx, name)
		if err != nil || (runs && hasResult(described[0])) {
			return
		}

		isSlow := slices.ContainsFunc(described[0].Inputs, func(in channelview.ChannelInput) bool { return in.State == channel.Connecting })
		if !isSlow && time.Since(began) >= tryTimeout {
			return
		}
	}
}

// hasResult reports whether a channel is on air from its present inputs, or all of them have failed.
func hasResult(c channelview.Channel) bool {
	isOnAir := func(in channelview.ChannelInput) bool { return in.State == channel.OnAir }
	mayCome := func(in channelview.ChannelInput) bool { return in.State != channel.Down || in.Advice == "" }

	return (c.State == channelview.ChannelOnAir && slices.ContainsFunc(c.Inputs, isOnAir)) || !slices.ContainsFunc(c.Inputs, mayCome)
}

// try reports false while this peer has an earlier definition.
func (r *runs) try(q tryQuestion) bool {
	if !slices.Equal(q.Inputs, digestsOf(r.catalog.now().definitions[q.Channel].Inputs)) {
		return false
	}

	r.beginVisit(q.Channel)
	r.want(q.Channel)
	return true
}

func digestsOf(inputs []channel.Input) (digests []string) {
	for _, input := range inputs {
		digests = append(digests, digestOf(input))
	}

	return digests
}

// lastRun is what a channel on demand knew of its inputs when its last viewer left.
type lastRun struct {
	inputs []channel.Input
	status []channel.InputStatus
	ended  time.Time
}

// withLastRun adds that knowledge to an idle channel, unless its inputs have changed.
func (r *runs) withLastRun(view channelview.Channel, d Definition) channelview.Channel {
	r.mu.Lock()
	defer r.mu.Unlock()

	last := r.lastRuns[d.Name]
	if !slices.Equal(last.inputs, d.Inputs) || len(last.status) != len(view.Inputs) {
		return view
	}

	for i, was := range last.status {
		in := &view.Inputs[i]
		in.Since = last.ended
		in.Codecs = was.Codecs
		in.Advice = was.Advice
		if was.State == channel.Down {
			in.Reason = "in its last run: " + was.Reason
		}
		if was.Warning != "" {
			in.Warning = "in its last run: " + was.Warning
		}
	}

	return view
}
