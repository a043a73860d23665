// Package assign decides which peer runs each channel.
//
// Peers send a [Report] to the leader, whose [Planner] turns the reports into changes of each channel's
// [Assignment]. The log orders those changes, so all peers agree on them. The package has no clock and
// does no I/O.
package assign

import "time"

// Assignment names the peer that runs a channel. It is stored as JSON, so it may only gain fields.
type Assignment struct {
	Peer string `json:"peer"` // node ID
	Name string `json:"name"` // of that peer
	// From is the node ID of the previous peer, if it may still run the channel. That peer hands the
	// channel over, unless it is Lost.
	From   string `json:"from,omitempty"`
	Lost   bool   `json:"lost,omitempty"`
	Reason string `json:"reason,omitempty"` // why the channel came to this peer
	// OnDemand lets a peer start the channel for a viewer, even if its own configuration lacks it.
	OnDemand bool `json:"on_demand,omitempty"`

	Process int64  `json:"process,omitempty"` // see [Report]; 0 if it is unknown, or stops as planned
	Deaths  Deaths `json:"deaths,omitzero"`
}

// Offer describes a channel that a peer's configuration has.
type Offer struct {
	OnDemand bool `json:"on_demand,omitempty"`
	// HasOutputs keeps the channel from moving only for balance, because its outputs would reconnect.
	HasOutputs bool `json:"outputs,omitempty"`
	// Reads lists the inputs that are streams of the cluster.
	Reads []string `json:"reads,omitempty"`
}

// Report is what a peer tells the leader. It is part of the cluster protocol, so it may only gain fields.
type Report struct {
	Peer string `json:"peer"` // node ID
	Name string `json:"name"`
	// Process differs after each start of the peer. Inherits says that the start was a hot restart.
	Process  int64 `json:"process,omitempty"`
	Inherits bool  `json:"inherits,omitempty"`
	// Next is the longest time until the peer's next report.
	Next time.Duration `json:"next"`
	// Leaving asks for other peers to take the channels.
	Leaving bool `json:"leaving,omitempty"`
	// Reserve marks a peer that gets a channel only if no other can run it.
	Reserve bool `json:"reserve,omitempty"`
	// Running lists the channels on demand that run at this peer, sorted. It is nil until the peer has reviewed its channels.
	Running []string `json:"running,omitzero"`

	// Digest identifies the offers. Offers has them by stream, or is nil if the leader should know them.
	Digest string           `json:"digest"`
	Offers map[string]Offer `json:"offers,omitzero"`
}

// Change sets the assignment of a channel, or deletes it if Peer is empty.
type Change struct {
	Assignment

	Stream string
}

// Timing has the timeouts of a [Planner].
type Timing struct {
	// Silence is how late a report may be before the peer loses its channels.
	Silence time.Duration
	// Gather is how long a new channel waits for the offers of all peers, so that it can go to the one
	// with the fewest channels.
	Gather time.Duration
	// Steady is how long a peer must have reported before it gets channels for balance. It is also how
	// long a channel stays where it is put.
	Steady time.Duration
	// Pace is the time between planned moves. SRS takes 100 ms to dispose of each stream that ends, one
	// after the other, and refuses its next publisher meanwhile.
	Pace time.Duration
	// Forget is how long a channel keeps its name and its pin while all peers that have it are down.
	Forget time.Duration
}

// DefaultTiming returns the timeouts for a network whose election timeouts are multiplied by a factor.
func DefaultTiming(factor int) Timing {
	return Timing{
		Silence: 1250 * time.Millisecond * time.Duration(max(factor, 1)),
		Gather:  500 * time.Millisecond,
		Steady:  10 * time.Second,
		Pace:    150 * time.Millisecond,
		Forget:  10 * time.Minute,
	}
}
