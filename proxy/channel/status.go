package channel

import (
	"fmt"
	"slices"
	"time"

	"srsx/proxy/channel/channelview"
	"srsx/proxy/channel/choice"
)

// State is the state of a channel, an input or an output.
type State = string

// The states of a channel. An input may be OnAir too.
const (
	Standby State = "standby" // its inputs are open, and it waits for [Channel.TakeOver]
	OffAir  State = "off-air" // no input is on air, or no origin takes the stream
	OnAir   State = "on-air"
	Stopped State = "stopped"
)

// The states of inputs and outputs.
const (
	Connecting State = "connecting" // the first attempt has no result yet
	Ready      State = "ready"      // an input that is healthy, and not on air
	Impaired   State = "impaired"   // an input that is too slow or has lost a track, and is not on air
	Sending    State = "sending"    // an output that gets the channel
	Waiting    State = "waiting"    // an output, while the channel is off air or another peer may feed it
	Down       State = "down"       // it has failed or is silent; the channel keeps trying
)

// Status is a channel at one moment. It holds no secret.
type Status struct {
	State    State
	Input    string    // that is on air; may be empty
	Reason   string    // why that input is on air, or why the channel is not
	Since    time.Time // of the last switch
	Switches int       // since this peer runs the channel
	// IsComing means that a camera is slow to start, and that neither it nor the origin has failed.
	IsComing bool
	Inputs   []InputStatus
	Outputs  []OutputStatus
}

// InputStatus is the state of one input, in the order of the [Spec].
type InputStatus = channelview.ChannelInput

// OutputStatus is the state of one output, in the order of the [Spec].
type OutputStatus = channelview.ChannelOutput

// Cause is the class of a switch, for metrics.
type Cause string

// The causes of a switch.
const (
	Started  Cause = "start"   // nothing was on air at this peer
	Failed   Cause = "failure" // the input on air ended, or is no longer healthy
	Returned Cause = "return"  // a better input is healthy
	Pinned   Cause = "pin"     // an operator chose the input
	Changed  Cause = "change"  // the input on air was removed from the channel
)

// Switch is a change of the input on air. It holds no secret.
type Switch struct {
	From, To string // empty: off air
	Cause    Cause
	Reason   string // a sentence for operators
}

// Status returns the present state.
func (c *Channel) Status() Status {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	s := Status{Since: c.switchedAt, Switches: c.switches}
	s.State, s.Reason = c.state(now)
	if c.current != nil && !c.isOver {
		s.Input = c.current.spec.String()
	}
	isRefused := c.broadcast != nil && c.broadcast.origin.Status().State == Down
	for _, in := range c.inputs {
		s.Inputs = append(s.Inputs, c.statusOf(now, in))
		s.IsComing = s.IsComing || (in.isCamera() && in.failure == "" && !isRefused)
	}
	for i, address := range c.spec.Outputs {
		status := OutputStatus{Name: address.String(), State: Waiting, Since: c.switchedAt}
		if c.broadcast != nil {
			status = c.broadcast.outputs[i].Status()
		}
		if status.State == Waiting {
			status.Reason = "the channel is not published"
		}
		s.Outputs = append(s.Outputs, status)
	}
	return s
}

func (c *Channel) state(now time.Time) (state State, reason string) {
	switch {
	case c.isOver:
		return Stopped, ""
	case c.activeSince.IsZero():
		return Standby, "it waits to take over"
	case c.current != nil && c.current.isFlowing():
		return c.stateAtOrigin()
	case c.chooser.Wanted(now, c.ranked) != nil:
		return OffAir, "it waits for a key frame"
	case slices.ContainsFunc(c.inputs, func(in *input) bool { return in.state() == Connecting }):
		return OffAir, "its inputs are connecting"
	default:
		return OffAir, "no input is healthy"
	}
}

func (c *Channel) stateAtOrigin() (state State, reason string) {
	switch origin := c.broadcast.origin.Status(); origin.State {
	case Sending:
		return OnAir, c.last.Reason
	case Down:
		return OffAir, "it is not published: " + origin.Reason
	default:
		return OffAir, "it is connecting to an origin"
	}
}

func (in *input) state() State {
	if in.isSlowCamera() {
		return Connecting
	}

	switch in.health {
	case choice.Unknown:
		return Connecting
	case choice.Healthy:
		return Ready
	case choice.Failing:
		return Down
	default:
		return Impaired
	}
}

// warn says what viewers will notice when an input is on air, and what to do about it.
func (c *Channel) warn(in *input) (warning, advice string) {
	const useAAC = "for sound, set the camera or encoder to AAC"

	lacksSound := in.feed != nil && in.feed.leftOut.Reason != ""

	switch {
	case in.state() == Down && in.failure != "" && in.advice != "":
		return in.failure, in.advice
	case in.state() == Impaired && !lacksSound:
		return in.reason, "look at its encoder, and at the camera, microphone and uplink of that encoder"
	case in.state() == Down && in.spec.File != "":
		return "it cannot be played: " + in.reason, "correct the path or the file; the channel then opens it by itself"
	case lacksSound:
		return "its sound is left out, because " + in.feed.leftOut.Reason, in.feed.leftOut.Advice
	case in == c.current && c.broadcast.origin.leavesOutSound.Load():
		return "its sound is left out, because the origin does not take " + c.broadcast.joiner.format.Audio.Codec, useAAC
	}

	warning, advice = c.compare(in)
	outputsLackSound := in == c.current && len(c.spec.Outputs) > 0 && !c.broadcast.joiner.format.Audio.exists()
	if warning == "" && outputsLackSound {
		return "the outputs get no sound track, and YouTube shows nothing without one", "give the channel add_silence: true"
	}

	return warning, advice
}

func (c *Channel) statusOf(now time.Time, in *input) InputStatus {
	s := InputStatus{Name: in.spec.String(), State: in.state(), Reason: in.reason, Since: in.since, Pinned: in.spec == c.spec.Pin}
	if in.feed != nil {
		s.Codecs = in.feed.format().codecs()
		if gap := in.feed.rhythm.usualGap; gap > 0 && s.Reason == "" {
			s.Reason = fmt.Sprintf("it arrives with gaps of up to %.1f s, and is delayed to hide them", gap.Seconds())
		}
	}
	s.Format = in.format.String()
	s.Warning, s.Advice = c.warn(in)

	if !in.isFlowing() || c.activeSince.IsZero() {
		return s
	}
	probation := in.history.Probation(now)
	switch {
	case in == c.current:
		s.State = OnAir
	case c.chooser.Wanted(now, c.ranked) == &in.history:
		s.Reason = "it goes on air at its next key frame"
	case in.health == choice.Healthy && c.outranksCurrent(in) && probation > 0:
		s.Reason = fmt.Sprintf("it returns if it stays healthy for %s more", wholeSeconds(probation))
	}
	return s
}

func wholeSeconds(d time.Duration) time.Duration { return max(d.Round(time.Second), time.Second) }
