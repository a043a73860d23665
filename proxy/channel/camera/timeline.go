package camera

import "time"

const (
	// maxJump is how far a timestamp may be before the last one, or ahead of the time that has passed.
	maxJump = 2 * time.Second
	// After maxTinySteps in a row below minStep, a clock stands still, counts in another unit or runs backwards.
	// The track then goes by arrival. B-frames step back too, but not so often.
	minStep      = 4 * time.Millisecond
	maxTinySteps = 6
	// The track goes by its clock again when that has kept pace with the arrival for trialTime, within maxTrialError.
	trialTime     = 2 * time.Second
	maxTrialError = trialTime / 10
	// syncWindow is the time in which some frame of each track is expected to arrive without delay.
	syncWindow = 5 * time.Second
	// Tracks that are less than minSkew apart stay as they are. Beyond maxSkew, they meet in one step.
	minSkew = 40 * time.Millisecond
	maxSkew = time.Second
	// slewStep is how far one picture moves towards the sound.
	slewStep = time.Millisecond
	// Sound that is more than maxLead ahead of the pictures is set back. It may need that maxSetBacks times in a window.
	maxLead     = maxSkew / 2
	maxSetBacks = 2
	// Sound that needs more is left out, until it has needed none for soundTrialTime.
	soundTrialTime = 2 * syncWindow
)

// timeline keeps sound and picture together. Each has a clock of its own in the camera, with a random start
// and its own drift. Many cameras send wrong sender reports or none, so the frames' arrival decides.
// Drift moves the pictures, because players count the samples of sound.
type timeline struct {
	video, audio clock

	start     time.Time // when the first frame came
	windowEnd time.Time
	skew      time.Duration // that the pictures have yet to move

	soundEnd  time.Duration // of the last frame that was passed on; after a set-back, earlier ones are dropped
	setBacks  int           // in this window; those of one burst count once
	setBackAt time.Time

	hasWrongSound bool // it has more samples than its rate allows, so no player could keep up with it
}

// clock converts the RTP timestamps of one track (RFC 3550, section 5.1).
type clock struct {
	rate    int // Hz
	base    time.Duration
	ticks   int64 // since base
	stamp   uint32
	heardAt time.Time

	tinySteps  int       // in a row, up to maxTinySteps
	trialStart time.Time // zero unless the track goes by arrival
	trialStamp uint32    // at that time

	lag    time.Duration // from a frame's time to its arrival; the lowest of this window
	hasLag bool
	oldLag time.Duration // of the window before; a stall may hide the true lag in this one
}

// begin notes the arrival of a frame, if it is the first.
func (l *timeline) begin(now time.Time) {
	if l.start.IsZero() {
		l.start = now
		l.windowEnd = now.Add(syncWindow)
	}
}

// timeOf returns the time of a timestamp that has arrived now. Where a clock starts or jumps, it goes on
// by the time that has passed.
func (l *timeline) timeOf(c *clock, stamp uint32, now time.Time) time.Duration {
	l.begin(now)

	step := int64(int32(stamp - c.stamp))
	passed := now.Sub(c.heardAt)
	c.judge(stamp, now)

	switch {
	case c.heardAt.IsZero():
		c.base = now.Sub(l.start) + maxJump // so that no time is negative
		c.oldLag = -maxJump
	case !c.trialStart.IsZero():
		c.base += max(passed, now.Sub(l.start)+maxJump-c.position()) // the first time, it also makes up for those steps
	case c.duration(step) < -maxJump, c.duration(step) > passed+maxJump:
		c.base += passed
	default:
		c.ticks += step
	}

	c.stamp = stamp
	c.heardAt = now
	return c.position()
}

// judge decides whether the track goes by its clock or by arrival.
func (c *clock) judge(stamp uint32, now time.Time) {
	c.tinySteps = min(c.tinySteps+1, maxTinySteps)
	if c.duration(int64(int32(stamp-c.stamp))) >= minStep {
		c.tinySteps = 0
	}

	isStuck := c.tinySteps == maxTinySteps
	endsTrial := !c.trialStart.IsZero() && now.Sub(c.trialStart) >= trialTime
	if !isStuck && !endsTrial {
		return
	}

	counted := c.duration(int64(int32(stamp - c.trialStamp)))
	if !isStuck && (counted-now.Sub(c.trialStart)).Abs() <= maxTrialError {
		c.trialStart = time.Time{}
		return
	}

	c.trialStart = now
	c.trialStamp = stamp
}

func (c *clock) position() time.Duration { return c.base + c.duration(c.ticks) }

func (c *clock) duration(ticks int64) time.Duration {
	return time.Duration(float64(ticks) * float64(time.Second) / float64(c.rate))
}

// observe notes that a frame with a decoding time has arrived now, and corrects the clocks.
func (l *timeline) observe(c *clock, at time.Duration, now time.Time) {
	lag := now.Sub(l.start) - at
	if !c.hasLag || lag < c.lag {
		c.lag = lag
		c.hasLag = true
	}

	if c == &l.video {
		step := min(max(l.skew, -slewStep), slewStep)
		c.move(step)
		l.skew -= step
	} else {
		l.setBackSound(now)
		l.judgeSound(now)
	}

	if now.After(l.windowEnd) && l.video.hasLag && l.audio.hasLag {
		l.compare()
		l.windowEnd = now.Add(syncWindow)
	}
}

// setBackSound keeps a fault of the sound's clock from making the pictures jump.
func (l *timeline) setBackSound(now time.Time) {
	lead := l.leadOfSound()
	if lead <= maxLead || !l.hasPicture() {
		return
	}

	l.audio.move(-lead)
	if now.Sub(l.setBackAt) > maxLead/2 {
		l.setBacks++
		l.setBackAt = now
	}
}

func (l *timeline) leadOfSound() time.Duration { return min(l.video.lag, l.video.oldLag) - l.audio.lag }

// judgeSound leaves wrong sound out. It returns level with the pictures, because SRS distorts the timestamps of tracks
// that are 250 ms apart.
func (l *timeline) judgeSound(now time.Time) {
	if l.setBacks > maxSetBacks {
		l.hasWrongSound = true
	} else if l.hasWrongSound && now.Sub(l.setBackAt) >= soundTrialTime {
		l.hasWrongSound = false
		l.audio.move(-l.leadOfSound())
	}
}

// compare ends a window. It moves no track back.
func (l *timeline) compare() {
	skew := l.video.lag - l.audio.lag
	if l.hasWrongSound {
		skew = 0
	}

	l.video.hasLag = false
	l.audio.hasLag = false
	l.skew = 0
	l.setBacks = 0

	switch {
	case skew > maxSkew:
		l.video.move(skew)
	case skew < -maxSkew:
		l.audio.move(-skew)
	case skew.Abs() > minSkew:
		l.skew = skew
	}

	l.video.oldLag = l.video.lag
}

func (c *clock) move(by time.Duration) {
	c.base += by
	c.lag -= by
	c.oldLag -= by
}

func (l *timeline) hasPicture() bool { return !l.video.heardAt.IsZero() }

// millis returns a timestamp of FLV, which wraps around after 49 days.
func millis(at time.Duration) uint32 { return uint32(at.Milliseconds()) }
