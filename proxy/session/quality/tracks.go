package quality

import (
	"fmt"
	"math"
	"time"

	"srsx/proxy/meter"
)

// Each track is judged against its own past. One that has never kept a frame rate, such as a slide or a
// screen, has no such past, and causes no alarm.

// Times of a [cadence], in readings or seconds of media.
const (
	steadyAfter   = 5   // in a row at one rate make it the usual one
	recoversAfter = 3   // in a row at the usual rate end a drop
	variesAfter   = 4   // of drops that have ended, or of one rest, make a rate variable
	settlesAfter  = 120 // in a row at the usual rate make it constant again
	dropsAfter    = 12  // of one drop are trouble
	stopsAfter    = 30  // in a row without a frame are trouble
	acceptAfter   = 240 // at a lower rate without holes make it the usual one
)

const (
	// restingRate is the most frames a second that a screen sends while nothing moves.
	restingRate = 2
	// dropShare is the share of its usual rate below which a track drops frames.
	dropShare = 0.8
)

// cadence compares the frame rate of a track with the rate that it has kept before. Its counts saturate.
type cadence struct {
	usual  uint8  // frames a second of media time; 0: it has kept none
	least  uint8  // the lowest rate of the readings that even counts
	even   uint8  // readings in a row with evenly spaced frames at one rate
	calm   uint8  // readings in a row at the usual rate
	drop   uint8  // seconds below the usual rate, since it last recovered
	dips   uint8  // seconds of earlier drops and rests
	absent uint16 // readings in a row with frames of the other track only
}

func plus(count uint8, more int) uint8 { return uint8(min(int(count)+more, math.MaxUint8)) }

// update takes one reading of a track that has begun, and that of the other track.
func (c *cadence) update(own, other meter.TrackFlow) {
	if own.Frames == 0 {
		if other.Frames > 0 {
			c.absent = saturate(int(c.absent) + 1)
		}

		return
	}

	rest := max(int(c.absent), int(own.Step.Seconds()))
	c.absent = 0

	if isOutage := min(own.Step, other.Step) >= minPause; isOutage {
		return
	}

	if rest >= variesAfter {
		c.dips = plus(c.dips, rest)
		c.calm = 0
	}

	rate := ratio(float64(own.Frames), own.Advance.Seconds())
	c.learn(rate, own.Step)

	hasRate := c.usual > 0 || c.even > 1
	if !hasRate || rate < dropShare*float64(c.usual) {
		c.drop = plus(c.drop, max(int(own.Advance.Seconds()+0.5), 1))
		c.calm = 0
		return
	}

	if isWhole := own.Advance.Seconds() >= dropShare; isWhole { // otherwise a hole may have begun
		c.noteCalm()
	}
}

func (c *cadence) noteCalm() {
	c.calm = plus(c.calm, 1)
	if c.calm >= recoversAfter {
		c.dips = plus(c.dips, int(c.drop))
		c.drop = 0
	}

	if c.calm >= settlesAfter {
		c.dips = 0
	}
}

// learn finds the usual rate.
func (c *cadence) learn(rate float64, longestStep time.Duration) {
	const maxSpacing = 5 // frame times, since RTP has B-frames out of order

	if rate <= restingRate || longestStep.Seconds()*rate > maxSpacing {
		c.even = 0
		return
	}

	rounded := uint8(min(rate+0.5, math.MaxUint8))
	if least := float64(c.least); c.even == 0 || min(rate, least) < dropShare*max(rate, least) {
		c.even = 0
		c.least = rounded
	}

	c.even = plus(c.even, 1)
	c.least = min(c.least, rounded)

	if isHigher := c.even >= steadyAfter && c.least > c.usual; isHigher || c.even >= acceptAfter {
		c.usual = c.least
	}
}

// isConstant is false for a variable frame rate.
func (c *cadence) isConstant() bool { return c.usual > 0 && c.dips < variesAfter }

// keepsItsRate reports whether the track has had its usual rate for a whole window.
func (c *cadence) keepsItsRate() bool { return c.absent == 0 && c.calm >= windowSize }

// judgeTracks finds a track that has stopped while the other goes on.
func judgeTracks(e *evidence) Finding {
	names := [...]string{meter.Video: "picture", meter.Audio: "sound"}

	for track := range e.cadences {
		c := &e.cadences[track]
		if !c.isConstant() || c.absent < stopsAfter {
			continue
		}

		return e.missingFrames(fmt.Sprintf("no %s for %d s, while the %s goes on", names[track], c.absent, names[1-track]))
	}

	return Finding{}
}

// judgeFrameRate finds an encoder that stays in time by dropping pictures. On a free link that counts only
// for a rate that was constant, because a variable one looks the same.
func judgeFrameRate(e *evidence) Finding {
	c := &e.cadences[meter.Video]
	t := e.window.totals()
	if len(e.window) < windowSize {
		return Finding{}
	}

	rate := t.perSecond(t.pictures)
	isLow := rate < dropShare*float64(c.usual)
	isMoving := rate > restingRate+0.5 // a window may hold one picture more
	isLinkFull := t.gap < minPause && ratio(t.partial, t.elapsed) >= 0.7
	holes := e.window.count(func(s sample) bool { return s.videoStep.duration().Seconds()*rate >= 5 })

	const tooFew = "%.0f of its usual %d pictures a second arrive"

	switch {
	case isLinkFull && isLow:
		return e.badNetwork("is too slow", fmt.Sprintf(tooFew, rate, c.usual))
	case isLinkFull && isMoving && holes >= 2: // from the start, so there is no usual rate
		return e.badNetwork("is too slow", "pictures are missing for up to "+seconds(t.videoStep))
	case isLow && isMoving && c.isConstant() && c.drop >= dropsAfter:
		return e.missingFrames(fmt.Sprintf(tooFew, rate, c.usual))
	default:
		return Finding{}
	}
}

func (e *evidence) missingFrames(symptom string) Finding {
	if e.isPull {
		return e.unevenUpstream(symptom)
	}

	return e.stalls(symptom)
}
