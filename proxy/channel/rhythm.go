package channel

import (
	"slices"
	"time"

	"srsx/proxy/meter"
	"srsx/proxy/session/quality"
)

// rhythm measures how a live feed arrives, with the meter of srsx stream inspect.
type rhythm struct {
	meter     meter.Publisher
	pace      quality.Pace
	sampledAt time.Time
	lag       time.Duration // in the last sample with frames

	gaps      []gap
	lastGapAt time.Time

	usualGap time.Duration // 0 for a feed that flows evenly
	slowness string        // see quality.Pace.Symptom
}

// gap is a time without frames.
type gap struct {
	endedAt     time.Time
	length      time.Duration
	lagBefore   time.Duration
	hasCaughtUp bool // the frames of that time have come after all
}

// sample reads the meter if it is time for that.
func (r *rhythm) sample(now time.Time) {
	if r.sampledAt.IsZero() {
		r.sampledAt = now
		r.lastGapAt = now
	}
	elapsed := now.Sub(r.sampledAt)
	if elapsed < sampleTime {
		return
	}
	r.sampledAt = now

	flow := r.meter.Take(now)
	r.noteGap(now, flow)
	for _, track := range flow.Tracks { // the sound comes last, and is the better clock
		if track.Frames > 0 {
			r.lag = track.LeastLag
		}
	}
	r.learn(now)

	r.pace.Add(flow, elapsed)
	r.slowness = r.pace.Symptom(r.usualGap)
}

func (r *rhythm) noteGap(now time.Time, flow meter.Flow) {
	if flow.Gap <= evenHold {
		return
	}

	limit := longestBatch
	if flowed := now.Sub(r.lastGapAt) - flow.Gap; flowed > 2*sampleTime {
		limit = longestStall
	}
	r.lastGapAt = now

	hasLostSound := flow.Tracks[meter.Audio].Step > evenHold
	if flow.Gap <= limit && !hasLostSound {
		r.gaps = append(r.gaps, gap{endedAt: now, length: flow.Gap, lagBefore: r.lag})
	}
}

// learn sets usualGap from the gaps in which nothing was lost. One alone is an accident, and must not
// delay the next failover.
func (r *rhythm) learn(now time.Time) {
	r.gaps = slices.DeleteFunc(r.gaps, func(g gap) bool { return now.Sub(g.endedAt) > memory })

	var longest, second time.Duration
	for i := range r.gaps {
		g := &r.gaps[i]
		g.hasCaughtUp = g.hasCaughtUp || r.lag-g.lagBefore <= g.length/4
		if g.hasCaughtUp {
			second = max(second, min(longest, g.length))
			longest = max(longest, g.length)
		}
	}
	r.usualGap = min(longest, 2*second)
}

// inherit takes over the usual gap that another peer has learned.
func (r *rhythm) inherit(now time.Time, usualGap time.Duration) {
	g := gap{endedAt: now, length: min(usualGap, longestBatch), hasCaughtUp: true}
	r.gaps = append(r.gaps, g, g)
	r.learn(now)
}

// restartPace keeps the time that an outage has cost from counting as slowness.
func (r *rhythm) restartPace() {
	r.pace = quality.Pace{}
	r.slowness = ""
}
