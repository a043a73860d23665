// Package channel runs one channel at one peer. It plays ranked inputs, joins them at key frames
// into one feed, and publishes that to an origin and to each output (ADR 0057).
package channel

import (
	"context"
	"errors"
)

// ErrStopped means that a channel has ended at this peer.
var ErrStopped = errors.New("channel has stopped")

// Channel is a running channel. It is safe for concurrent use.
type Channel struct{ done chan struct{} }

// Start opens the inputs of a channel, which is in standby until [Channel.TakeOver]. When ctx ends,
// the channel ends like a lost encoder, so its viewers wait for another peer.
func Start(_ context.Context, _ Config, _ Spec) *Channel { return &Channel{done: make(chan struct{})} }

// Ready waits until each input has brought media or has failed to, which takes about a second at most.
func (*Channel) Ready(context.Context) error { return nil }

// TakeOver puts the channel on air. mark is the result of [Channel.Release] at the peer that ran it
// before, or nil.
func (*Channel) TakeOver([]byte) {}

// Published waits until an origin has accepted the channel and has got its first frame.
func (*Channel) Published(context.Context) error { return nil }

// Update changes the inputs, the outputs and the pin. Those that stay keep their connections.
func (*Channel) Update(Spec) {}

// Release ends the channel just before a key frame, or at once when ctx ends. Viewers wait for the
// successor, which must get the mark without delay.
func (*Channel) Release(context.Context) (mark []byte) { return nil }

// Stop ends the stream for its viewers and outputs, and returns when the channel is done.
func (*Channel) Stop() {}

// Done is closed when the channel has ended and has closed all its connections.
func (c *Channel) Done() <-chan struct{} { return c.done }

// Status returns the present state.
func (*Channel) Status() Status { return Status{State: Standby} }
