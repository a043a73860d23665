package channel

import "time"

const (
	// maxHold bounds the delay that a clock adds to a frame. SRS sends batches of 350 ms.
	maxHold = 500 * time.Millisecond
	// clockWindow is how long a clock keeps a delay that no frame needs.
	clockWindow = 2 * time.Second
	// cacheTime is how long a server may take to send its cached frames, which are old, but not late.
	cacheTime = 250 * time.Millisecond

	// memory is how long a feed remembers how unevenly its frames have come.
	memory = 2 * time.Minute

	// An input is silent after minSilence without a frame. One whose frames come further apart than
	// that, up to maxSilence, may be late by silenceMargin.
	minSilence    = time.Second
	maxSilence    = 10 * time.Second
	silenceMargin = 500 * time.Millisecond
	batchGap      = 50 * time.Millisecond // frames that arrive closer together are one batch
)

// clock says when each frame of a feed is due. It spreads batches out again, with the least delay
// that recent frames allow. All inputs then run in real time, so a switch causes no pause or burst.
type clock struct {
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
	case stepsBack || step > maxSilence: // the encoder's clock has jumped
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
		c.windowEnd = now.Add(clockWindow)
	}
	c.epoch = clamp(c.epoch, onTime, onTime.Add(maxHold))
	c.needed = clamp(c.needed, onTime, onTime.Add(maxHold))
}

// isSilent reports whether the next frame is overdue.
func (c *clock) isSilent(now time.Time) bool {
	usualWait := min(c.batchWait, c.position-c.batchStart, maxSilence)
	return now.Sub(c.heardAt) >= max(minSilence, usualWait+silenceMargin)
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
