// Package judge compares what a viewer received with the clip that was published. ffmpeg decodes
// both, so a picture counts only if it comes out of a real decoder exactly as it went in.
//
// A viewer may join and leave anywhere. The judge looks at each track from its first good frame to
// its last one, and the rest of the time counts as a pause.
package judge

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"srsx/test/kit/clips"
)

// Judge knows one clip. It is safe for concurrent use.
type Judge struct {
	clip   *clips.Clip
	source media
}

// New decodes a clip.
func New(tb testing.TB, clip *clips.Clip) *Judge {
	tb.Helper()
	j := &Judge{clip: clip, source: decode(tb, clip.TS(tb))}
	all := slices.Concat(j.source.picture.frames, j.source.sound.frames)
	if len(all) == 0 || slices.ContainsFunc(all, func(f frame) bool { return f.sum == "" }) {
		tb.Fatalf("ffmpeg cannot decode the clip %s", clip.Name)
	}
	return j
}

// Report is what a viewer saw and heard.
type Report struct {
	Picture, Sound Track
	// LostData counts the cue points that are missing from an FLV recording.
	LostData int
	// LostSCTE35 counts the cues that other formats lack or have at the wrong time, and LostKLV the units that are not
	// there exactly once. Few protocols carry these, so they are no flaw by themselves.
	LostSCTE35, LostKLV int
	// Drift is the largest offset between picture and sound that lasts for a second. It is 0 where
	// frames are alike or transcoded, because the offset cannot be told there.
	Drift time.Duration
}

// Track is the report on the pictures or on the sound. Frames are counted by their duration.
type Track struct {
	Played      time.Duration // good frames, each counted once
	Lost        time.Duration
	Repeated    time.Duration
	Undecodable time.Duration // frames that gave nothing, or something else than in the source
	Rewinds     int           // timestamps that went back without an announced discontinuity
	Back        time.Duration // the largest of those steps
	Jumps       int           // timestamps that stand still or jump ahead, although no frame is missing

	From, To time.Duration // in the clip: the start of the first good frame, and the end of the latest

	// Pause is the longest time by the clock in which no new good frame arrived.
	Pause       time.Duration
	PauseEnd    time.Time // of the longest pause between two frames
	First, Last time.Time // arrivals of new good frames; zero if there was none
}

// Flawless reports whether nothing was lost, repeated or out of order. It does not ask how much was
// played, or how long a pause was.
func (r Report) Flawless() bool {
	return r.Picture.flawless() && r.Sound.flawless() && r.LostData == 0 && r.Drift <= MaxDrift
}

// MaxDrift is the largest offset between picture and sound that viewers accept (ITU-R BT.1359).
const MaxDrift = 90 * time.Millisecond

func (t Track) flawless() bool { return t.Lost+t.Repeated+t.Undecodable == 0 && t.Rewinds+t.Jumps == 0 }

// String returns one line with the values that are not zero.
func (r Report) String() string {
	text := fmt.Sprintf("picture: %s; sound: %s", r.Picture, r.Sound)
	if r.LostData > 0 {
		text += fmt.Sprintf("; %d cue points lost", r.LostData)
	}
	if r.Drift > MaxDrift {
		text += fmt.Sprintf("; drift %.2f s", r.Drift.Seconds())
	}
	return text
}

// String returns the values that are not zero.
func (t Track) String() string {
	parts := []string{fmt.Sprintf("played %.2f s", t.Played.Seconds())}
	names := []string{"lost", "repeated", "undecodable", "pause"}
	for i, d := range []time.Duration{t.Lost, t.Repeated, t.Undecodable, t.Pause} {
		if d > 0 {
			parts = append(parts, fmt.Sprintf("%s %.2f s", names[i], d.Seconds()))
		}
	}
	if t.Rewinds > 0 {
		parts = append(parts, fmt.Sprintf("%d timestamps go back by up to %.2f s", t.Rewinds, t.Back.Seconds()))
	}
	if t.Jumps > 0 {
		parts = append(parts, fmt.Sprintf("%d timestamps jump", t.Jumps))
	}
	return strings.Join(parts, ", ")
}

// Watch decodes what has arrived so far and reports on it. A recording that is not media gives an
// empty report.
func (j *Judge) Watch(tb testing.TB, recording *Recording) Report {
	tb.Helper()
	r := recording.snapshot()
	if len(r.data) == 0 {
		return Report{}
	}
	got := decode(tb, r.data)
	for i, f := range got.picture.frames {
		if f.size < j.clip.PictureSize() { // the decoder does not miss filler
			got.picture.frames[i].sum = ""
		}
	}

	var report Report
	sound := watched(place(j.source.sound, got.sound))
	report.Sound = measure(sound, j.source.sound.frameTime(), r)
	if !j.clip.HasPicture() {
		return report
	}
	pictures := watched(place(j.source.picture, got.picture))
	report.Picture = measure(pictures, clips.PictureTime, r)
	report.Drift = j.drift(pictures, sound)
	if len(pictures) > 0 {
		j.countLostData(&report, pictures, r.data)
	}
	return report
}

// watched returns the frames from the first good one to the last good one. In an open GOP, the
// pictures that are shown before the first one need the GOP before it, so it starts after those.
func watched(frames []placed) []placed {
	good := func(p placed) bool { return p.index >= 0 }
	first := slices.IndexFunc(frames, good)
	if first < 0 {
		return nil
	}
	start := frames[first]
	for i := first + 1; i < len(frames) && frames[i].pts < start.pts && frames[i].dts > start.dts; i++ {
		first = i + 1
	}
	frames = frames[first:]
	for len(frames) > 0 && !good(frames[len(frames)-1]) {
		frames = frames[:len(frames)-1]
	}
	return frames
}

func measure(frames []placed, frameTime time.Duration, r *Recording) Track {
	var t Track
	seen := make(map[int]bool)
	newest := -1  // the highest index so far
	unplaced := 0 // undecodable frames since the last good one
	for i, f := range frames {
		if i > 0 && !r.hasSeam(frames[i-1].offset, f.offset) {
			t.checkTimestamp(frames[i-1], f, frameTime)
		}
		switch {
		case f.index < 0:
			t.Undecodable += frameTime
			unplaced++
			continue
		case seen[f.index]:
			t.Repeated += frameTime
		default:
			t.Played += frameTime
			t.arrived(r.arrivalOf(f.offset))
		}
		if newest >= 0 {
			t.Lost += time.Duration(max(0, f.index-newest-1-unplaced)) * frameTime
		} else {
			t.From = time.Duration(f.index) * frameTime
		}
		seen[f.index] = true
		newest = max(newest, f.index)
		t.To = time.Duration(newest+1) * frameTime
		unplaced = 0
	}
	if t.Played > 0 && !r.stopped.IsZero() {
		t.Pause = max(t.Pause, r.stopped.Sub(t.Last))
	}
	return t
}

func (t *Track) checkTimestamp(before, f placed, frameTime time.Duration) {
	elapsed := f.dts - before.dts
	follows := before.index >= 0 && f.index == before.index+1
	switch {
	case elapsed < 0:
		t.Rewinds++
		t.Back = max(t.Back, -elapsed)
	case follows && (elapsed == 0 || steps(elapsed, frameTime) > 1):
		t.Jumps++
	}
}

func (t *Track) arrived(at time.Time) {
	if t.First.IsZero() {
		t.First = at
	} else if at.Sub(t.Last) > t.Pause {
		t.Pause = at.Sub(t.Last)
		t.PauseEnd = at
	}
	t.Last = at
}

// drift compares by how much the timestamps of picture and sound differ from those of the source.
func (j *Judge) drift(pictures, sound []placed) time.Duration {
	soundTime := j.source.sound.frameTime()
	shifts := make(map[int]time.Duration) // by index
	for _, s := range sound {
		if s.unique {
			shifts[s.index] = s.pts - j.source.sound.frames[s.index].pts
		}
	}
	var offsets []time.Duration
	for _, p := range pictures {
		if !p.unique {
			continue
		}
		original := j.source.picture.frames[p.index]
		soundShift, heard := shifts[int((original.dts-j.source.sound.frames[0].dts)/soundTime)]
		if heard {
			offsets = append(offsets, (p.pts - original.pts - soundShift).Abs())
		}
	}
	const second = int(time.Second / clips.PictureTime)
	var largest time.Duration
	for i := second; i <= len(offsets); i++ {
		largest = max(largest, slices.Min(offsets[i-second:i]))
	}
	return largest
}
