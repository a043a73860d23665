// Package channelview is what channels tell about themselves: to other peers, to the system API and
// to the protocols that serve their viewers.
package channelview

import (
	"time"

	"srsx/lb"
)

// The states of a [Channel].
const (
	ChannelOnAir      = "on-air"
	ChannelOffAir     = "off-air"    // no input is healthy, or no origin takes the stream
	ChannelStarting   = "starting"   // its peer is taking it over
	ChannelIdle       = "idle"       // it runs on demand, and has no viewers
	ChannelUnassigned = "unassigned" // no peer has been chosen
	ChannelUnknown    = "unknown"    // its peer does not answer
)

// AutoInput ends a pin, so that the channel chooses its input again.
const AutoInput = "auto"

// Channel describes a channel, without the keys in its addresses.
type Channel struct {
	Stream     string          `json:"stream"`         // vhost/app/name, with percent escapes
	Display    string          `json:"display"`        // the stream's name for people, without the default vhost
	State      string          `json:"state"`          // on-air, off-air, starting, idle, unassigned or unknown
	Input      string          `json:"input"`          // the input that is on air; may be empty
	Reason     string          `json:"reason"`         // why that input is on air, or why none is
	Since      time.Time       `json:"since,omitzero"` // the time of the last switch
	Pinned     string          `json:"pinned"`         // the input that an operator has chosen; may be empty
	Switches   int             `json:"switches"`       // the number of switches since its peer started it
	Peer       string          `json:"peer"`           // the peer that runs it; may be empty
	PeerReason string          `json:"peer_reason"`    // why it came to that peer; may be empty
	OnDemand   bool            `json:"on_demand"`      // it runs only while it has viewers
	Inputs     []ChannelInput  `json:"inputs"`         // its inputs, the best first
	Outputs    []ChannelOutput `json:"outputs"`        // the addresses to which it is also sent
}

// ChannelInput is the state of an input: on-air, ready, impaired, connecting or down. It is idle or unknown if its
// channel is.
type ChannelInput struct {
	Name   string    `json:"name"`             // the input's name, without secrets
	State  string    `json:"state"`            // on-air, ready, impaired, connecting or down; idle or unknown if the channel is
	Reason string    `json:"reason"`           // why it has its state; may be empty
	Since  time.Time `json:"since,omitzero"`   // when its state began
	Pinned bool      `json:"pinned"`           // an operator has chosen this input
	Codecs string    `json:"codecs"`           // such as "H.264 and AAC"; empty while they are unknown
	Format string    `json:"format,omitempty"` // the last known format, such as "H.264, AAC 48 kHz stereo"

	Warning string `json:"warning,omitempty"` // what viewers will notice when this input is on air
	Advice  string `json:"advice,omitempty"`  // what to change about the Warning
}

// ChannelOutput is the state of an output: sending, waiting, connecting or down. It is idle or unknown
// if its channel is.
type ChannelOutput struct {
	Name     string    `json:"name"`           // the output's name, without secrets
	State    string    `json:"state"`          // sending, waiting, connecting or down; idle or unknown if the channel is
	Reason   string    `json:"reason"`         // why it has its state; may be empty
	Since    time.Time `json:"since,omitzero"` // when its state began
	Bytes    int64     `json:"bytes"`          // bytes of media sent
	Failures int       `json:"failures"`       // the number of attempts and connections that have failed
}

// The kinds of a [ChannelEvent].
const (
	ChannelSwitched = "channel-switched" // another input is on air, or none
	ChannelAssigned = "channel-assigned" // another peer runs the channel
)

// ChannelEvent is a change of a channel. Peers exchange it, so it may only gain fields.
type ChannelEvent struct {
	At       time.Time `json:"at"`
	Kind     string    `json:"kind"`
	Channel  lb.Stream `json:"channel"`
	Peer     string    `json:"peer"`
	Input    string    `json:"input,omitempty"`
	Previous string    `json:"previous,omitempty"` // input
	Reason   string    `json:"reason,omitempty"`
}

// Visit is one run of a channel on demand, from its first viewer until its last has left.
type Visit struct {
	ID    int64         `json:"id"`     // differs from that of earlier visits; 0: no visit is known
	OnAir time.Duration `json:"on_air"` // an origin has had the stream for at least this long
}
