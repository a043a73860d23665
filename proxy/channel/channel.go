// Package channel runs one channel at one peer. It plays ranked inputs, joins them at key frames
// into one stream, and publishes that to an origin and to each output (ADR 0057).
//
//	input ─▶ feed ─┐                        ┌─▶ output ─▶ origin
//	input ─▶ feed ─┼─▶ joiner ─▶ edge.Hub ──┼─▶ output ─▶ rtmps://...
//	input ─▶ feed ─┘                        └─▶ output ─▶ rtmp://...
//
// A goroutine for each input queues its media in a feed (input.go, feed.go). One goroutine takes a
// step at each tick (air.go): package choice picks the input, and the joiner gets the frames that are
// due. A goroutine for each output sends them (output.go). The protocols plug in through [Config].
package channel

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy/channel/choice"
	"srsx/proxy/panics"
)

// ErrStopped means that a channel has ended at this peer.
var ErrStopped = errors.New("channel has stopped")

// stopMode is how the channel has been asked to end. A later one overrides an earlier one.
type stopMode uint8

const (
	keepRunning stopMode = iota
	releaseAtKeyFrame
	releaseNow
	stopNow
)

// Channel is a running channel. It is safe for concurrent use.
type Channel struct {
	config   Config
	name     lb.Stream
	log      *slog.Logger
	commands chan struct{} // wakes run
	workers  sync.WaitGroup
	ended    chan struct{} // closed after the last step
	done     chan struct{} // closed after the last worker

	mu          sync.Mutex // guards what follows, and all inputs and feeds
	spec        Spec
	update      *Spec // for the next step
	stopMode    stopMode
	startedAt   time.Time
	activeSince time.Time // zero in standby
	steppedAt   time.Time
	isOver      bool

	inputs  []*input        // in the order of the spec
	ranked  []*choice.Input // their histories, the pinned one first
	chooser choice.Chooser
	current *input    // on air; nil, or no longer among the inputs
	leaveBy time.Time // when a removed input must be off air
	feed    *feed     // on air; may be nil, or an earlier one of the current input
	sentAt  time.Time // when the last frame was due

	broadcast  *broadcast      // nil while the channel is off air
	lastOrigin <-chan struct{} // closed when the last broadcast has left its origin
	inherited  *mark           // until the first frame
	mark       *mark           // after a release
	replacedAt time.Time       // zero unless the peer before this one was lost

	last       Switch
	switchedAt time.Time
	switches   int
}

// Start opens the inputs of a channel, which is in standby until [Channel.TakeOver]. When ctx ends,
// the channel ends like a lost encoder, so its viewers wait for another peer.
func Start(ctx context.Context, config Config, spec Spec) *Channel {
	now := time.Now()
	c := &Channel{
		config: config, name: spec.Name, startedAt: now, steppedAt: now, switchedAt: now,
		log:      config.Log.With("channel", spec.Name.Short()),
		commands: make(chan struct{}, 1), ended: make(chan struct{}), done: make(chan struct{}),
	}
	c.locked(func() { c.apply(ctx, now, spec) })
	go c.run(ctx)
	return c
}

func (c *Channel) run(ctx context.Context) {
	defer close(c.done)
	defer c.workers.Wait()
	defer close(c.ended)
	defer c.locked(c.closeInputs)
	defer panics.Recover(func(error) { c.locked(func() { c.release(nil) }) })
	timer := time.NewTimer(0)
	defer timer.Stop()
	for isOver := false; !isOver; {
		select {
		case <-ctx.Done():
			return
		case <-c.commands:
		case <-timer.C:
		}
		c.locked(func() {
			c.step(ctx, time.Now())
			isOver = c.isOver
		})
		timer.Reset(tick - time.Duration(time.Now().UnixNano())%tick)
	}
}

func (c *Channel) closeInputs() {
	c.isOver = true
	for _, in := range c.inputs {
		in.stop()
	}
	if c.current != nil {
		c.current.stop()
	}
}

func (c *Channel) locked(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
}

// command changes the state, and has the next step taken at once.
func (c *Channel) command(change func()) {
	c.locked(change)
	jobs.Signal(c.commands)
}

// Update changes the inputs, the outputs and the pin. Those that stay keep their connections. An
// input that is removed stays on air until the next one has a key frame.
func (c *Channel) Update(spec Spec) { c.command(func() { c.update = &spec }) }

func (c *Channel) apply(ctx context.Context, now time.Time, spec Spec) {
	old := c.inputs
	if c.isLeaving() {
		old = append(old, c.current)
	} else {
		c.leaveBy = now.Add(offAirAfter)
	}
	c.inputs = nil
	c.ranked = nil
	for _, wanted := range spec.Inputs {
		var in *input
		if i := slices.IndexFunc(old, func(in *input) bool { return in.spec == wanted }); i >= 0 {
			in = old[i]
			old = slices.Delete(old, i, i+1)
		} else {
			in = c.startInput(ctx, wanted)
		}
		in.isSlate = wanted.File != "" && slices.ContainsFunc(c.inputs, func(better *input) bool { return better.spec.File == "" })
		c.inputs = append(c.inputs, in)
		if wanted != spec.Pin {
			c.ranked = append(c.ranked, &in.history)
			continue
		}
		c.ranked = slices.Insert(c.ranked, 0, &in.history)
		if spec.Pin != c.spec.Pin {
			in.history.Trust()
		}
	}
	for _, in := range old {
		if in != c.current {
			in.stop()
		}
	}

	if c.feed != nil && spec.EqualVideoHeaders != c.spec.EqualVideoHeaders {
		c.broadcast.joiner.applyVideoHeaders(&spec)
	}
	c.spec = spec
	if c.broadcast != nil {
		c.setOutputs(ctx, c.broadcast)
	}
}

// isLeaving reports whether the input on air has been removed from the spec.
func (c *Channel) isLeaving() bool { return c.current != nil && !slices.Contains(c.inputs, c.current) }

// Ready waits until each input has brought media or has failed to. That takes about a second after
// an input has answered, and three if it does not.
func (c *Channel) Ready(ctx context.Context) error {
	return c.await(ctx, func() bool {
		return !slices.ContainsFunc(c.inputs, func(in *input) bool {
			learnsPace := in.isFlowing() && in.spec.File == "" && time.Since(in.since) < 2*evenHold
			return in.health == choice.Unknown || learnsPace
		})
	})
}

// Published waits until an origin serves the channel.
func (c *Channel) Published(ctx context.Context) error {
	return c.await(ctx, func() bool {
		if c.broadcast == nil {
			return false
		}

		origin := c.broadcast.origin
		status := origin.Status()
		return origin.isConnected.Load() && status.State == Sending && status.Bytes > 0
	})
}

// await polls a condition under the lock.
func (c *Channel) await(ctx context.Context, condition func() bool) error {
	for {
		var isOver, holds bool
		c.locked(func() {
			isOver = c.isOver
			holds = condition()
		})
		switch {
		case isOver:
			return ErrStopped
		case holds:
			return nil
		}

		if !jobs.Sleep(ctx, tick) {
			return context.Cause(ctx)
		}
	}
}

// Stop ends the stream for its viewers and outputs, and returns when the channel is done.
func (c *Channel) Stop() {
	c.command(func() { c.stopMode = stopNow })
	<-c.done
}

// Done is closed when the channel has ended and has closed all its connections.
func (c *Channel) Done() <-chan struct{} { return c.done }
