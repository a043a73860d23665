package channel

import (
	"context"
	"fmt"
	"slices"
	"time"

	"srsx/proxy/channel/choice"
	"srsx/proxy/media/splice"
)

// step does what is due. Like all methods in this file, it needs the lock.
func (c *Channel) step(ctx context.Context, now time.Time) {
	if c.update != nil {
		c.apply(ctx, now, *c.update)
		c.update = nil
	}
	// After the process has stood still, the readers need a moment before silence means anything.
	stoodStill := now.Sub(c.steppedAt) > minSilence/2
	c.steppedAt = now
	if stoodStill {
		c.resetIdleTimers(now)
	}
	c.observe(now)
	isFlowing := c.feed != nil && c.feed == c.current.feed && c.current.isFlowing()
	switch {
	case c.stopMode == stopNow:
		c.isOver = true
		if c.broadcast != nil {
			c.broadcast.end(errFinished)
		}
	case c.stopMode == releaseNow, c.stopMode == releaseAtKeyFrame && !isFlowing:
		c.release(nil)
	case c.stopMode == releaseAtKeyFrame:
		c.send(ctx, now)
	case !c.activeSince.IsZero():
		c.choose(ctx, now)
		c.send(ctx, now)
	}
}

func (c *Channel) resetIdleTimers(now time.Time) {
	for _, in := range c.inputs {
		if in.isFlowing() && in.feed != nil {
			in.activeAt = now
			in.feed.clock.heardAt = now
		}
	}
}

// observe updates the health of each input, and where it could start.
func (c *Channel) observe(now time.Time) {
	var since time.Time
	switch {
	case c.broadcast != nil:
		since = c.sentAt.Add(-entrySlack)
	case c.inherited != nil:
		since = c.activeSince.Add(-markAge)
	case c.avoidsRepeats(now):
		since = now.Add(-lostAge)
	}
	hasWaitedToStart := c.current == nil && !c.activeSince.IsZero() && now.Sub(c.startedAt) >= startWait
	for _, in := range c.inputs {
		in.observe(now, &c.spec)
		if in.health == choice.Unknown && hasWaitedToStart && c.inherited == nil {
			in.history.Observe(now, choice.Failing)
		}
		in.entry = -1
		if in.feed != nil && in.feed != c.feed {
			in.feed.trim(now)
			in.entry = in.feed.entry(since, now)
		}
		in.history.CanStart = in.entry >= 0 && !c.awaitsPace(now, in.feed)
	}
	if c.isLeaving() {
		c.current.observe(now, &c.spec)
	}
}

// awaitsPace reports whether a switch to a feed should wait for its second batch. Until then its clock
// holds nothing back, so the switch would pause the current viewers. It also cannot tell how old
// a cached key frame is.
func (c *Channel) awaitsPace(now time.Time, f *feed) bool {
	hasOneBatch := !f.isFile && f.clock.heardAt.Sub(f.clock.startedAt) <= batchGap
	isOnAir := c.current != nil && c.current.isFlowing()
	return hasOneBatch && (isOnAir || c.avoidsRepeats(now))
}

// choose changes the input on air if it is time for that.
func (c *Channel) choose(ctx context.Context, now time.Time) {
	if c.inherited != nil {
		waits := c.continueAtMark(ctx, now)
		if waits || c.current != nil {
			return
		}
	}
	switched := c.chooser.Choose(now, c.ranked)
	isOverdue := c.isLeaving() && now.After(c.leaveBy)
	isDead := c.chooser.LostFor(now) >= offAirAfter && now.Sub(c.sentAt) >= offAirAfter

	switch {
	case switched:
		next := c.inputs[slices.IndexFunc(c.inputs, func(in *input) bool { return &in.history == c.chooser.Current() })]
		c.cut(ctx, now, next, c.explainSwitch(next))
	case isOverdue, isDead:
		c.goOffAir(ctx, now, Switch{Cause: Failed, Reason: fmt.Sprintf("no input could go on air for %s", offAirAfter)})
	case c.current != nil && c.current.isFlowing() && c.current.entry >= 0: // it has reconnected
		c.enter(ctx, now, c.current)
	}
}

func (c *Channel) outranksCurrent(in *input) bool {
	if c.current == nil {
		return false
	}
	return c.isLeaving() || slices.Index(c.ranked, &in.history) < slices.Index(c.ranked, &c.current.history)
}

func (c *Channel) explainSwitch(next *input) Switch {
	old := c.current
	switch {
	case old == nil && next.spec == c.spec.Pin:
		return Switch{Cause: Started, Reason: "it is pinned"}
	case old == nil:
		return Switch{Cause: Started, Reason: "it is the first healthy input"}
	case c.isLeaving():
		return Switch{Cause: Changed, Reason: old.spec.String() + " was removed from the channel"}
	case old.health != choice.Healthy:
		return Switch{Cause: Failed, Reason: fmt.Sprintf("%s failed: %s", old.spec, old.reason)}
	case next.spec == c.spec.Pin:
		return Switch{Cause: Pinned, Reason: "it is pinned"}
	case next.health != choice.Healthy:
		return Switch{Cause: Returned, Reason: "it is better than a slate, although " + next.reason}
	default:
		return Switch{Cause: Returned, Reason: "it is healthy, and ranks before " + old.spec.String()}
	}
}

// cut puts another input on air, at its entry.
func (c *Channel) cut(ctx context.Context, now time.Time, next *input, s Switch) {
	c.enter(ctx, now, next)
	c.replaceCurrent(ctx, now, next, s)
}

// enter puts an input's feed on air. The feed before it runs up to the moment of that key frame.
func (c *Channel) enter(ctx context.Context, now time.Time, in *input) {
	f := in.feed
	f.enter(now, in.entry)
	in.entry = -1
	c.send(ctx, f.due(&f.queue[0]).Add(-time.Nanosecond))

	wanted := c.formatFor(in)
	if c.broadcast == nil || !wanted.equals(c.broadcast.joiner.format) {
		c.publish(ctx, f, wanted)
	}

	c.feed = f
	c.sentAt = now
	c.broadcast.joiner.enter(f)
}

// send passes on the frames of the feed on air that are due by a time.
func (c *Channel) send(ctx context.Context, until time.Time) {
	for f := c.feed; f != nil && len(f.queue) > 0; {
		next := &f.queue[0]
		due := f.due(next)
		if due.After(until) {
			return
		}

		if f.isEntry(next) {
			if c.stopMode == releaseAtKeyFrame {
				c.release(next)
				return
			}
			c.followFormat(ctx, f)
		}

		it := f.pop()
		c.broadcast.joiner.send(f, &it)
		if it.isFrame() {
			c.sentAt = due
		}
	}
}

// followFormat starts a new publication at the head of the feed on air, if its format has changed. That
// happens when its encoder returns with other settings.
func (c *Channel) followFormat(ctx context.Context, f *feed) {
	if f != c.current.feed {
		return
	}

	wanted := c.formatFor(c.current)
	head := &f.queue[0]
	isBeforeChange := head.Type == splice.Video && !wanted.Video.takes(head.format)
	if isBeforeChange || wanted.equals(c.broadcast.joiner.format) {
		return
	}

	c.publish(ctx, f, wanted)
	c.broadcast.joiner.enter(f)
}

// goOffAir ends the broadcast.
func (c *Channel) goOffAir(ctx context.Context, now time.Time, s Switch) {
	c.inherited = nil
	if c.broadcast == nil {
		return
	}
	c.broadcast.end(errFinished)
	c.broadcast = nil
	c.feed = nil
	c.chooser.Put(now, nil)
	c.replaceCurrent(ctx, now, nil, s)
}

// replaceCurrent notes a switch to an input, or off air for nil.
func (c *Channel) replaceCurrent(ctx context.Context, now time.Time, next *input, s Switch) {
	if c.current != nil {
		s.From = c.current.spec.String()
		if c.isLeaving() {
			c.current.stop()
		} else {
			c.current.moveTo(now, 0)
		}
	}
	if next != nil {
		s.To = next.spec.String()
	}
	c.current = next
	c.last = s
	c.switchedAt = now
	if s.Cause != Started {
		c.switches++
	}
	c.log.InfoContext(ctx, "channel switched", "from", s.From, "to", s.To, "reason", s.Reason)
	c.config.OnSwitch(c.name, s)
}
