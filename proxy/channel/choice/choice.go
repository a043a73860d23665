// Package choice decides which of a channel's ranked inputs is on air. It does no I/O and reads no
// clock, so tests can generate any order of events.
package choice

import (
	"cmp"
	"slices"
	"time"
)

// The times of a choice.
const (
	// MinProbation is how long an input that has failed must be healthy until it displaces another. That time
	// doubles, up to MaxProbation, each time that it fails within relapseTime of going on air.
	MinProbation = 5 * time.Second
	MaxProbation = time.Minute
	relapseTime  = 30 * time.Second

	// CoverAfter is how long a channel without media waits for a key frame of its best input. Then any
	// input that can start covers the wait. A key frame every two seconds needs no cover.
	CoverAfter = 2500 * time.Millisecond
)

// Health is what is known about an input.
type Health uint8

// The kinds of health.
const (
	Unknown Health = iota // it is connecting for the first time, which the caller must bound
	Healthy
	Failing
	Impaired   // viewers would see the show, but badly; it is still better than a slate
	LastResort // it brings frames, but no show; it is only better than nothing
)

// Input is the history of one input. The zero value is a new one.
type Input struct {
	// CanStart means that the input is at a key frame. The caller sets it before each Choose.
	CanStart bool
	// IsSlate means that the input only fills in for the others, which need no probation to replace it.
	IsSlate bool

	health       Health
	healthySince time.Time
	probation    time.Duration // 0 until it has failed
	onAirAt      time.Time     // zero while it is not on air
}

// Observe notes the input's health. now must not go back.
func (in *Input) Observe(now time.Time, health Health) {
	was := in.health
	in.health = health

	if health == Healthy && was != Healthy {
		in.healthySince = now
	}
	if health != Healthy && was == Healthy {
		in.fail(now)
	}
}

// hasShow reports whether viewers would see the show. in may be nil.
func (in *Input) hasShow() bool { return in != nil && (in.health == Healthy || in.health == Impaired) }

func (in *Input) fail(now time.Time) {
	wasOnAir := !in.onAirAt.IsZero()
	switch {
	case wasOnAir && now.Sub(in.onAirAt) < relapseTime:
		in.probation = min(2*in.probation, MaxProbation)
	case now.Sub(in.healthySince) >= in.probation+relapseTime:
		in.probation = 0
	}
	in.Doubt()
}

// Doubt puts an input on probation, as if it had failed.
func (in *Input) Doubt() { in.probation = max(in.probation, MinProbation) }

// Trust ends an input's probation.
func (in *Input) Trust() { in.probation = 0 }

// Probation returns for how much longer a healthy input must wait until it may displace another.
func (in *Input) Probation(now time.Time) time.Duration {
	return max(in.probation-now.Sub(in.healthySince), 0)
}

// Chooser knows the input on air. The zero value has none.
type Chooser struct {
	current *Input
	lostAt  time.Time // since when no healthy input is on air; zero while one is
}

// Current returns the input that is on air, or nil. It stays there after a failure, until another starts.
func (c *Chooser) Current() *Input { return c.current }

// LostFor returns for how long no healthy input has been on air.
func (c *Chooser) LostFor(now time.Time) time.Duration {
	if c.lostAt.IsZero() {
		return 0
	}
	return now.Sub(c.lostAt)
}

// Choose puts an input on air if it is time for that, and reports whether it has. The current input
// is left at the next opportunity if it is not among the ranked ones.
func (c *Chooser) Choose(now time.Time, ranked []*Input) (switched bool) {
	if c.current.hasShow() {
		c.lostAt = time.Time{}
	} else if c.lostAt.IsZero() {
		c.lostAt = now
	}

	next := c.Wanted(now, ranked)
	if c.LostFor(now) >= CoverAfter && (next == nil || !next.CanStart) {
		next = first(ranked, func(in *Input) bool { return in.hasShow() && in.CanStart })
	}
	if next == nil || next == c.current || !next.CanStart {
		return false
	}
	c.Put(now, next)
	return true
}

// Wanted returns the input that should be on air, or nil if there is none, or none is known yet.
func (c *Chooser) Wanted(now time.Time, ranked []*Input) *Input {
	hasFailed := c.current != nil && !c.current.hasShow()
	staysRanked := slices.Contains(ranked, c.current)
	isUrgent := hasFailed || !staysRanked || c.current.IsSlate

	best := first(ranked, func(in *Input) bool {
		if in.health == Unknown { // worth a short wait, unless viewers have lost their picture
			return !hasFailed && !staysRanked
		}
		return in.health == Healthy && (in == c.current || isUrgent || in.Probation(now) == 0)
	})

	switch {
	case best == nil:
		return cmp.Or(c.bestWith(Impaired, ranked), c.bestWith(LastResort, ranked))
	case best.health == Unknown:
		return nil
	case best.IsSlate:
		return cmp.Or(c.bestWith(Impaired, ranked[:slices.Index(ranked, best)]), best)
	default:
		return best
	}
}

// bestWith returns an input of some health, or nil. It prefers the one on air.
func (c *Chooser) bestWith(health Health, ranked []*Input) *Input {
	if slices.Contains(ranked, c.current) && c.current.health == health {
		return c.current
	}
	return first(ranked, func(in *Input) bool { return in.health == health })
}

// Put declares that an input is on air, or none for nil.
func (c *Chooser) Put(now time.Time, in *Input) {
	if c.current != nil {
		c.current.onAirAt = time.Time{}
	}
	c.current = in
	c.lostAt = time.Time{}
	if in != nil {
		in.onAirAt = now
	}
}

func first(inputs []*Input, match func(*Input) bool) *Input {
	if i := slices.IndexFunc(inputs, match); i >= 0 {
		return inputs[i]
	}
	return nil
}
