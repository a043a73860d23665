package quality

import (
	"math"
	"time"
)

// windowSize is how many samples, of one second each, a verdict rests on.
const windowSize = 10

// millis is a short duration that takes little memory. It saturates at 65 s.
type millis uint16

func toMillis(d time.Duration) millis { return millis(saturate(d.Milliseconds())) }

func (m millis) duration() time.Duration { return time.Duration(m) * time.Millisecond }

func saturate[T int | int64 | uint32](n T) uint16 { return uint16(min(max(n, 0), math.MaxUint16)) }

// sample is about one second of a stream's source.
type sample struct {
	bytes uint32
	lag   int32 // ms by which media came later than at its best

	elapsed millis // wall time
	advance millis // media time
	gap     millis // the longest time without media that has ended
	silence millis // the time without media that still lasts
	partial millis // spent waiting for the rest of a frame

	videoStep millis // the longest between the timestamps of two pictures
	pictures  uint16

	packets, lost uint16 // of the encoder's link

	late        millis // this peer's timer
	unread      millis // media that waits for this peer to read it
	originQueue millis // media that waits for the origin to take it
	originWait  millis // for the origin's answer

	signs      signs
	pauseCause uint8 // the rank of a verdict if gap is a pause, else 0
}

// signs are the facts of a sample that are only true or false.
type signs uint8

const (
	replied      signs = 1 << iota // the encoder's host sent a packet without media
	unanswered                     // the encoder's host left a probe without an answer
	pushedBack                     // this peer did not read from the encoder
	originFull                     // the origin's receive window was closed
	originAbsent                   // no origin got the stream
	droppedHere                    // this peer has dropped enough datagrams to explain the loss
	soundSkipped                   // the timestamps of the sound skipped a pause
	catchingUp                     // the encoder sends what an outage has held up
)

func (s sample) has(sign signs) bool { return s.signs&sign != 0 }

// rushes reports whether media came much faster than it plays, or has just done so. Queues are normal then.
func (s sample) rushes() bool {
	return s.has(catchingUp) || s.advance.duration() > 2*s.elapsed.duration()
}

// window is consecutive samples, oldest first.
type window []sample

func (w window) last(n int) window { return w[max(len(w)-n, 0):] }

func (w window) count(matches func(sample) bool) (n int) {
	for _, s := range w {
		if matches(s) {
			n++
		}
	}
	return n
}

// longestRun returns the most samples in a row that match.
func (w window) longestRun(matches func(sample) bool) (longest int) {
	run := 0
	for _, s := range w {
		run++
		if !matches(s) {
			run = 0
		}
		longest = max(longest, run)
	}
	return longest
}

// totals is the sums, the maxima and the signs of a window.
type totals struct {
	elapsed, advance, partial      time.Duration
	bytes, pictures, packets, lost int64

	gap, videoStep, late, unread, originQueue, originWait time.Duration

	signs signs
}

func (w window) totals() (t totals) {
	for _, s := range w {
		t.elapsed += s.elapsed.duration()
		t.advance += s.advance.duration()
		t.partial += s.partial.duration()
		t.bytes += int64(s.bytes)
		t.pictures += int64(s.pictures)
		t.packets += int64(s.packets)
		t.lost += int64(s.lost)
		t.gap = max(t.gap, s.gap.duration(), s.silence.duration())
		t.videoStep = max(t.videoStep, s.videoStep.duration())
		t.late = max(t.late, s.late.duration())
		t.unread = max(t.unread, s.unread.duration())
		t.originQueue = max(t.originQueue, s.originQueue.duration())
		t.originWait = max(t.originWait, s.originWait.duration())
		t.signs |= s.signs
	}
	return t
}

// loss includes the segments of TCP that have only waited for a lost one.
func (t totals) loss() float64 { return min(ratio(t.lost, t.packets), 1) }

// lossOfTCP estimates the share of lost segments from that of the segments out of order. One loss puts the
// rest of its frame out of order, and all that comes in the round trip of its repair.
func (t totals) lossOfTCP(roundTrip time.Duration) float64 {
	const saturated = 0.95 // more says nothing about the loss

	restOfFrame := min(ratio(t.packets, t.pictures), t.perSecond(t.packets)/25) / 2
	behindEach := max(t.perSecond(t.packets)*roundTrip.Seconds(), restOfFrame, 1)

	return 1 - math.Pow(1-min(t.loss(), saturated), 1/behindEach)
}

// speed is media time by wall time.
func (t totals) speed() float64 { return ratio(t.advance, t.elapsed) }

func (t totals) perSecond(n int64) float64 { return ratio(float64(n), t.elapsed.Seconds()) }

// ratio returns 0 if there is nothing to divide by.
func ratio[T ~int64 | ~int | ~float32 | ~float64](a, b T) float64 {
	if b <= 0 {
		return 0
	}
	return float64(a) / float64(b)
}
