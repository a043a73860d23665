package judge

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"srsx/test/kit/clips"
)

// Period sums up a part of a [Log]. Its durations are the worse of picture and sound.
type Period struct {
	Clips   []string      // of the pictures, in order
	Damaged int           // frames
	Pause   time.Duration // the longest time by the clock without a good frame
	Gap     time.Duration // the longest media time between two good frames, by their timestamps or within their clip
	Rewind  time.Duration // the longest step back
	Repeat  time.Duration // the longest step back within a clip
	Drift   time.Duration // the largest offset between picture and sound that lasts for a second
}

// Between sums up the frames that arrived in a time. A pause belongs to the period in which it ends,
// or to the last one.
func (l *Log) Between(from, to time.Time) Period {
	var p Period
	pictures := p.add(l.Pictures, from, to)
	if len(l.Sound) > 0 {
		p.add(l.Sound, from, to)
	}
	var drifts []time.Duration
	for _, s := range pictures {
		if !s.Damaged {
			p.Clips = append(p.Clips, s.Clip)
			drifts = append(drifts, s.Drift)
		}
	}
	p.Clips = slices.Compact(p.Clips)
	const second = int(time.Second / clips.PictureTime)
	for i := second; i <= len(drifts); i++ {
		p.Drift = max(p.Drift, slices.Min(drifts[i-second:i]))
	}
	return p
}

// add counts the frames of a track that arrived in the time, and returns them.
func (p *Period) add(track []Seen, from, to time.Time) (within []Seen) {
	last := from          // when the last good frame arrived
	var gap time.Duration // since that frame
	for _, s := range track {
		gap += max(s.Step, s.Moved, 0)
		if !s.Arrived.Before(to) {
			if len(within) == 0 {
				p.Pause = max(p.Pause, to.Sub(last))
			}
			return within
		}
		if !s.Arrived.Before(from) {
			within = append(within, s)
			p.count(s, last)
			p.Gap = max(p.Gap, gap)
		}
		if !s.Damaged {
			last = s.Arrived
			gap = 0
		}
	}
	p.Pause = max(p.Pause, to.Sub(last))
	return within
}

func (p *Period) count(s Seen, lastGood time.Time) {
	p.Rewind = max(p.Rewind, -s.Step)
	p.Repeat = max(p.Repeat, -s.Moved)
	if s.Damaged {
		p.Damaged++
	} else {
		p.Pause = max(p.Pause, s.Arrived.Sub(lastGood))
	}
}

// String returns one line with the values that are not zero.
func (p Period) String() string {
	parts := []string{strings.Join(p.Clips, " > ")}
	names := []string{"pause", "gap", "rewind", "repeat", "drift"}
	for i, d := range []time.Duration{p.Pause, p.Gap, p.Rewind, p.Repeat, p.Drift} {
		if d > 0 {
			parts = append(parts, fmt.Sprintf("%s %.2f s", names[i], d.Seconds()))
		}
	}
	if p.Damaged > 0 {
		parts = append(parts, fmt.Sprintf("%d damaged frames", p.Damaged))
	}
	return strings.Join(parts, ", ")
}
