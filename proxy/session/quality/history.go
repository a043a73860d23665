package quality

import (
	"iter"
	"math"
	"slices"
	"time"
)

const historyLength = 20 // steps

// verdicts lists all verdicts. A step of the history stores an index, and keeps the highest.
//
//nolint:gochecknoglobals // a table that never changes
var verdicts = [...]Verdict{Unmeasured, OK, CannotTell, ViewersSlow, EncoderStalls, EncoderNetwork, OriginSlow, PeerOverloaded}

func rank(v Verdict) uint8 { return uint8(max(slices.Index(verdicts[:], v), 0)) }

// step is a [Point] in little memory.
type step struct {
	kilobytes uint32
	pictures  uint16
	behind    uint16

	pause, lag, roundTrip, originDelay millis

	seconds, verdict     uint8
	pauses, originPauses uint8
	loss                 uint8 // the worst mean of a window, in halves of a percent, plus 1; 0: unknown
}

// ring keeps one T for each of the last steps of wall time. The zero value is empty.
type ring[T any] struct {
	steps  [historyLength]T
	newest int64 // the number of its step since the Unix epoch
}

// at returns the step of a time. If the clock was set back, that is the newest step.
func (r *ring[T]) at(now time.Time) *T {
	number := now.UnixNano() / int64(historyStep)
	if r.newest-number > historyLength { // too far to wait for
		r.newest = 0
	}
	for n := max(r.newest+1, number-historyLength+1); n <= number; n++ {
		var zero T
		r.steps[n%historyLength] = zero
	}
	r.newest = max(r.newest, number)
	return &r.steps[r.newest%historyLength]
}

// last yields the newest n steps up to a time, oldest first, with their positions.
func (r *ring[T]) last(n int, now time.Time) iter.Seq2[int, T] {
	r.at(now)
	return func(yield func(int, T) bool) {
		for i := range n {
			if !yield(i, r.steps[(r.newest-int64(n-1-i))%historyLength]) {
				return
			}
		}
	}
}

// minute sums up the last minute of a stream.
type minute struct {
	pauses, originPauses      int
	longestPause, originDelay time.Duration
}

func lastMinute(history *ring[step], now time.Time) (m minute) {
	for _, s := range history.last(int(time.Minute/historyStep), now) {
		m.pauses += int(s.pauses)
		m.originPauses += int(s.originPauses)
		m.longestPause = max(m.longestPause, s.pause.duration())
		m.originDelay = max(m.originDelay, s.originDelay.duration())
	}
	return m
}

func (s step) point() Point {
	p := Point{
		Verdict: verdicts[s.verdict], Pauses: int(s.pauses), PauseMS: int64(s.pause), LagMS: int64(s.lag),
		OriginBacklogMS: int64(s.originDelay), Behind: int(s.behind),
	}
	if s.seconds > 0 {
		p.BitRate = 8000 * int64(s.kilobytes) / int64(s.seconds)
	}
	if s.roundTrip > 0 {
		p.RoundTripMS = new(float64(s.roundTrip))
	}
	if s.loss > 0 {
		p.Loss = new(float64(s.loss-1) / 200)
	}
	return p
}

// rounded returns a number with some decimals, for the API.
func rounded(n float64, decimals int) *float64 {
	scale := math.Pow10(decimals)
	return new(math.Round(n*scale) / scale)
}
