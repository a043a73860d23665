package channel

import "time"

// clock says when each frame of a feed is due. It spreads batches out again, with the least delay
// that recent frames allow. All inputs then run in real time, so a switch causes no pause or burst.
type clock struct {
	usualGap time.Duration // see rhythm

	position time.Duration // media time of the newest frame; it starts at 0 and never goes back
	stamp    uint32        // the timestamp at that position
	epoch    time.Time     // when position 0 is due

	needed    time.Time // the epoch that would have served all frames of this window
	windowEnd time.Time

	startedAt  time.Time     // when the first frame arrived
	heardAt    time.Time     // when the last one did
	batchAt    time.Time     // when the last batch began
	batchStart time.Duration // position before that batch
	batchWait  time.Duration // silence before it; 0 once it has turned into an even flow
}

// arrive notes a frame. stepsBack says that its track's timestamps have started again.
func (c *clock) arrive(now time.Time, timestamp uint32, stepsBack bool) {
	if c.startedAt.IsZero() {
		*c = clock{stamp: timestamp, startedAt: now, heardAt: now}
	}
	if wait := now.Sub(c.heardAt); wait > batchGap {
		c.batchAt = now
		c.batchStart = c.position
		c.batchWait = wait
	} else if now.Sub(c.batchAt) > minSilence {
		c.batchWait = 0
	}
	c.heardAt = now
	switch step := millis(timestamp - c.stamp); {
	case stepsBack || step > longestRest: // the encoder's clock has jumped
		c.stamp = timestamp
	case step > 0:
		c.position += step
		c.stamp = timestamp
	}

	onTime := now.Add(-c.position)
	if now.Sub(c.startedAt) < cacheTime {
		c.needed = onTime
	}
	if now.Sub(c.startedAt) < cacheTime || now.After(c.windowEnd) {
		c.epoch = c.needed
		c.needed = onTime
		c.windowEnd = now.Add(c.window())
	}
	c.epoch = clamp(c.epoch, onTime, onTime.Add(c.maxHold()))
	c.needed = clamp(c.needed, onTime, onTime.Add(c.maxHold()))
}

// maxHold bounds the delay of a frame. With it, viewers get an uneven feed without pauses.
func (c *clock) maxHold() time.Duration { return evenHold + c.usualGap }

func (c *clock) window() time.Duration {
	if c.usualGap > 0 {
		return unevenWindow
	}
	return evenWindow
}

// silenceLimit returns how long after the last frame the next one is overdue.
func (c *clock) silenceLimit() time.Duration {
	lastBatch := min(c.batchWait, c.position-c.batchStart, longestBatch)
	return max(minSilence, max(lastBatch, c.usualGap*5/4)+silenceMargin)
}

func clamp(t, earliest, latest time.Time) time.Time {
	switch {
	case t.Before(earliest):
		return earliest
	case t.After(latest):
		return latest
	default:
		return t
	}
}

// millis converts a difference of timestamps, which may be negative.
func millis(difference uint32) time.Duration {
	return time.Duration(int32(difference)) * time.Millisecond
}
