package quality

import (
	"fmt"
	"math"
	"time"

	"srsx/proxy/session/meter"
)

// Each track is judged against its own past. One that has never kept a frame rate, such as a slide or a
// screen, has no such past, and causes no alarm.

// Times of a [cadence], in readings.
const (
	variesAfter = 3   // with few frames or none make a rate variable for good
	steadyAfter = 5   // in a row at one rate make it the usual one
	stopsAfter  = 30  // in a row without a frame are trouble
	acceptAfter = 240 // at a lower rate make it the usual one
)

const (
	// minSteadyRate is the least usual rate, in frames a second.
	minSteadyRate = 5
	// dropShare is the share of its usual rate below which a track drops frames.
	dropShare = 0.8
)

// cadence compares the frame rate of a track with the rate that it has kept before.
type cadence struct {
	usual  uint8  // frames a second of media time; 0: it has kept none
	least  uint8  // the lowest rate of the readings that even counts
	low    uint8  // readings in a row below the usual rate, up to acceptAfter
	even   uint8  // readings in a row with evenly spaced frames, up to steadyAfter
	absent uint16 // readings in a row with frames of the other track only
	dips   uint16 // readings with few frames or none, up to its last frame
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
	c.dips = saturate(int(c.dips) + int(c.absent))
	c.absent = 0
	c.learn(rate, own.Step)

	if rate < max(dropShare*float32(c.usual), minSteadyRate) {
		c.dips = saturate(int(c.dips) + 1)
		c.low = min(c.low+1, acceptAfter)
		return
	}

	c.low = 0
}

func (c *cadence) learn(rate float32, longestStep time.Duration) {
	const maxSpacing = 5 // frame times, since RTP has B-frames out of order

	if rate < minSteadyRate || float32(longestStep.Seconds())*rate > maxSpacing {
		c.even = 0
		return
	}

	rounded := uint8(min(rate+0.5, math.MaxUint8))
	if least := float32(c.least); c.even == 0 || min(rate, least) < dropShare*max(rate, least) {
		c.even = 0
		c.least = rounded
	}

	c.even = min(c.even+1, steadyAfter)
	c.least = min(c.least, rounded)

	isAccepted := c.least > c.usual || c.low >= acceptAfter
	if c.even >= steadyAfter && isAccepted {
		c.usual = c.least
	}
}

// isConstant is false for a variable frame rate.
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

// judgeFrameRate finds an encoder that stays in time on a full link by dropping pictures. On a free link,
// fewer pictures are no evidence, because a variable frame rate looks the same.
func judgeFrameRate(e *evidence) Finding {
	c := &e.cadences[meter.Video]
	t := e.window.totals()
	rate := t.perSecond(t.pictures)
	if len(e.window) < windowSize || t.gap >= minPause || rate >= dropShare*float64(c.usual) {
		return Finding{}
	}

	if isLinkFull := ratio(t.partial, t.elapsed) >= 0.7; !isLinkFull {
		return Finding{}
	}

	return e.badNetwork("is too slow", fmt.Sprintf("%.0f of its usual %d pictures a second arrive", rate, c.usual))
}
