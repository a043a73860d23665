package quality

import (
	"fmt"
	"time"

	"srsx/proxy/session/meter"
)

// Each track is judged against its own past. One that has never kept a frame rate, such as a slide or a
// screen, has no such past, and causes no alarm.

// Times of a [cadence], in readings.
const (
	variesAfter = 3   // below the usual rate, and then back at it, make a rate variable
	steadyAfter = 5   // in a row at one rate make it the usual one
	dropsAfter  = 8   // in a row below the usual rate are trouble
	stopsAfter  = 10  // in a row without a frame are trouble
	acceptAfter = 300 // at a lower rate make it the usual one
)

const (
	// minSteadyRate is the least usual rate, in frames a second.
	minSteadyRate = 5
	// dropShare is the share of its usual rate below which a track drops frames.
	dropShare = 0.8
	// restShare is the share below which it looks like a screen at rest instead.
	restShare = 0.25
)

// cadence compares the frame rate of a track with the rate that it has kept before.
type cadence struct {
	usual  float32 // frames a second of media time; 0: it has kept none
	mean   float32 // of the readings that even counts
	low    uint16  // readings in a row below the usual rate
	absent uint16  // readings in a row with frames of the other track only
	even   uint8   // readings in a row with evenly spaced frames
	dips   uint16  // low readings from which it has recovered, since it was last even for a minute
}

// update takes one reading of a track, and that of the other track.
func (c *cadence) update(own, other meter.TrackFlow) {
	if own.Frames == 0 {
		if other.Frames > 0 {
			c.absent = saturate(int(c.absent) + 1)
		}

		return
	}

	rate := float32(ratio(float64(own.Frames), own.Advance.Seconds()))
	c.absent = 0
	c.learn(rate, own.Step)

	if rate < dropShare*c.usual {
		c.low = saturate(int(c.low) + 1)
		return
	}

	c.dips = saturate(int(c.dips) + int(c.low))
	c.low = 0
}

func (c *cadence) learn(rate float32, longestStep time.Duration) {
	const maxSpacing, longEven = 5, 60 // frame times, since RTP has B-frames out of order; readings

	if rate < minSteadyRate || float32(longestStep.Seconds())*rate > maxSpacing {
		c.even = 0
		return
	}

	if min(rate, c.mean) < dropShare*max(rate, c.mean) {
		c.even = 0
	}

	c.even = min(c.even+1, longEven)
	c.mean += (rate - c.mean) / float32(c.even)

	isAccepted := c.mean > c.usual || c.low >= acceptAfter
	if c.even >= steadyAfter && isAccepted {
		c.usual = c.mean
	}

	if c.even == longEven && c.low == 0 {
		c.dips = 0
	}
}

// isConstant is false for a variable frame rate, which leaves its usual value again and again.
func (c *cadence) isConstant() bool { return c.usual > 0 && c.dips < variesAfter }

// judgeTracks finds a track that has stopped while the other goes on.
func judgeTracks(e *evidence) Finding {
	names := [...]string{meter.Video: "picture", meter.Audio: "sound"}

	for track := range e.cadences {
		c := &e.cadences[track]
		if !c.isConstant() || c.absent < stopsAfter {
			continue
		}

		symptom := fmt.Sprintf("no %s for %d s, while the %s goes on", names[track], c.absent, names[1-track])
		if e.isPull {
			return e.unevenUpstream(symptom)
		}

		return e.stalls(symptom)
	}

	return Finding{}
}

// judgeFrameRate finds an encoder that stays in time by dropping pictures.
func judgeFrameRate(e *evidence) Finding {
	c := &e.cadences[meter.Video]
	t := e.window.totals()
	rate := t.perSecond(t.pictures)
	if len(e.window) < windowSize || t.gap >= minPause || rate >= dropShare*float64(c.usual) {
		return Finding{}
	}

	symptom := fmt.Sprintf("%.0f of its usual %.0f pictures a second arrive", rate, c.usual)
	if isLinkFull := ratio(t.partial, t.elapsed) >= 0.7; isLinkFull {
		return e.badNetwork("is too slow", symptom)
	}

	if !c.isConstant() || c.low < dropsAfter || rate < restShare*float64(c.usual) {
		return Finding{}
	}

	if e.isPull {
		return e.unevenUpstream(symptom)
	}

	return e.stalls(symptom)
}
