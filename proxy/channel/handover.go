package channel

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"srsx/proxy/channel/choice"
)

// A planned hand-over: the successor opens its inputs, the peer before it ends just before a key
// frame, and the successor publishes from that frame on.

// Release ends the channel just before a key frame, or at once when ctx ends. Viewers wait for the
// successor, which must get the mark without delay. The mark is nil if the channel was off air.
func (c *Channel) Release(ctx context.Context) []byte {
	c.command(func() { c.stopMode = max(c.stopMode, releaseAtKeyFrame) })
	select {
	case <-c.ended:
	case <-ctx.Done():
		c.command(func() { c.stopMode = max(c.stopMode, releaseNow) })
		<-c.ended
	}
	if c.lastOrigin != nil { // it refuses the successor until then
		<-c.lastOrigin
	}
	if c.mark == nil {
		return nil
	}
	encoded, _ := json.Marshal(c.mark) // cannot fail
	return encoded
}

// release ends the channel before a frame of the feed on air, or in mid-GOP for nil.
func (c *Channel) release(next *item) {
	c.isOver = true
	b := c.broadcast
	if b == nil {
		c.mark = c.inherited
		return
	}
	c.mark = &mark{
		Input: slices.Index(c.inputs, c.current), Time: b.joiner.latest(),
		Format: b.joiner.format,
	}
	for _, in := range c.inputs {
		c.mark.Inputs = append(c.mark.Inputs, in.mark())
	}
	if f := c.feed; f != nil && f.isFile && len(f.queue) > 0 {
		c.mark.InFile = f.queue[0].Timestamp
	}
	if next != nil {
		if at, ok := b.joiner.timeOf(next); ok {
			c.mark.Frame = checksumOf(next.Data)
			c.mark.Time = at
		}
	}
	b.end(errContinued)
}

// TakeOver puts the channel on air. encoded is the result of [Channel.Release] at the peer that ran
// it before. Without one, the channel starts with the last key frame of its best input.
func (c *Channel) TakeOver(encoded []byte) {
	c.command(func() {
		if !c.activeSince.IsZero() {
			return
		}
		c.activeSince = time.Now()
		inherited := new(mark)
		if json.Unmarshal(encoded, inherited) == nil {
			c.inherit(c.activeSince, inherited)
		}
	})
}

// ReplaceLost is [Channel.TakeOver] from a peer that has fallen silent. That peer may have sent the last
// key frame already, so the channel waits up to 1.5 s for a newer one.
func (c *Channel) ReplaceLost() {
	c.locked(func() { c.replacedAt = time.Now() })
	c.TakeOver(nil)
}

// avoidsRepeats reports whether the channel must not start with a frame that a lost peer may have sent.
func (c *Channel) avoidsRepeats(now time.Time) bool { return now.Sub(c.replacedAt) < repeatWait }

// inherit takes over what the predecessor knew, and makes m.Input an index of this peer's inputs.
func (c *Channel) inherit(now time.Time, m *mark) {
	onAir := m.Input
	for n, marked := range m.Inputs {
		i := slices.IndexFunc(c.inputs, func(in *input) bool { return in.id() == marked.ID })
		if n == onAir {
			m.Input = i
		}
		if i >= 0 && c.inputs[i].feed != nil {
			c.inputs[i].feed.inherit(now, marked)
		}
	}

	if m.InFile > 0 && m.Input >= 0 && m.Input < len(c.inputs) {
		c.inputs[m.Input].moveTo(now, m.InFile)
	}

	m.Inputs = nil // the index is no longer one of this list
	c.inherited = m
}

// continueAtMark goes on with the predecessor's input and frame. It reports whether the channel
// should still wait for them.
func (c *Channel) continueAtMark(ctx context.Context, now time.Time) (waits bool) {
	m := c.inherited
	if m.Input < 0 || m.Input >= len(c.inputs) {
		return false
	}
	in := c.inputs[m.Input]
	mayWait := now.Sub(c.activeSince) < markWait
	if !in.isFlowing() {
		return in.health == choice.Unknown && mayWait
	}
	if !in.feed.isFile {
		found := in.feed.find(m.Frame, c.activeSince.Add(-markAge))
		if found < 0 && m.Frame != 0 && mayWait {
			return true
		}
		if found >= 0 {
			in.entry = found
		}
	}
	if in.entry < 0 {
		return false
	}
	for _, better := range c.inputs[:m.Input] { // the predecessor had a reason to pass them over
		better.history.Doubt()
	}
	c.chooser.Put(now, &in.history)
	c.cut(ctx, now, in, Switch{Cause: Started, Reason: "it was on air when this peer took over"})
	return false
}

// find returns the index of the entry with a checksum, or -1. Key frames of a still picture and
// frames of silence are alike, so it takes the one that is due closest to a time.
func (f *feed) find(checksum uint32, expected time.Time) int {
	found := -1
	closest := maxMarkDistance + f.clock.usualGap
	for i := range f.queue {
		it := &f.queue[i]
		distance := f.due(it).Sub(expected).Abs()
		if distance < closest && f.isEntry(it) && checksumOf(it.Data) == checksum {
			found = i
			closest = distance
		}
	}
	return found
}
