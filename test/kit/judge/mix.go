package judge

import (
	"slices"
	"sort"
	"testing"
	"time"

	"srsx/test/kit/clips"
)

// Mix judges a stream that switches between clips, which may be looped. No two frames of the clips
// may be alike. It is safe for concurrent use.
type Mix struct {
	pictures, sound map[string]original // by checksum
}

// original is a frame of a clip.
type original struct {
	frame

	clip   string
	length time.Duration // of the clip
}

// NewMix decodes the clips.
func NewMix(tb testing.TB, all ...*clips.Clip) *Mix {
	tb.Helper()
	m := &Mix{pictures: make(map[string]original), sound: make(map[string]original)}
	for _, clip := range all {
		source := New(tb, clip).source
		length := time.Duration(len(source.picture.frames)) * clips.PictureTime
		for _, f := range source.picture.frames {
			m.pictures[f.sum] = original{frame: f, clip: clip.Name, length: length}
		}
		for _, f := range source.sound.frames {
			m.sound[f.sum] = original{frame: f, clip: clip.Name, length: length}
		}
	}
	return m
}

// Seen is a picture or a frame of sound that a viewer received.
type Seen struct {
	Arrived time.Time
	Clip    string // empty: it is in no clip
	Damaged bool   // sound that does not decode, or a picture that is in no clip

	Step  time.Duration // of the timestamp, from the frame before; 0 after an announced discontinuity
	Moved time.Duration // within the clip, if the frame before is from the same one; 0 otherwise
	Drift time.Duration // from a picture to its sound; NoSound if that is missing
}

// NoSound is the drift of a picture that comes without the sound of its clip.
const NoSound = time.Hour

// Log lists what a viewer received, from its first good picture to its last.
type Log struct{ Pictures, Sound []Seen }

// Append adds the log of the viewer's next connection.
func (l *Log) Append(next Log) {
	l.Pictures = append(l.Pictures, next.Pictures...)
	l.Sound = append(l.Sound, next.Sound...)
}

// Picture returns the entry for a line of ffmpeg's format framecrc. ok is false for other lines.
func (m *Mix) Picture(line string, arrived time.Time) (s Seen, ok bool) {
	sums := checksums([]byte(line))[""]
	if len(sums) == 0 {
		return s, false
	}
	source, known := m.pictures[sums[0]]
	return Seen{Arrived: arrived, Clip: source.clip, Damaged: !known}, true
}

// Watch decodes what has arrived so far.
func (m *Mix) Watch(tb testing.TB, recording *Recording) Log {
	tb.Helper()
	r := recording.snapshot()
	if len(r.data) == 0 {
		return Log{}
	}
	got := decode(tb, r.data)
	pictures := trim(got.picture.frames, m.pictures)
	sound := trim(got.sound.frames, m.sound)
	log := Log{Pictures: list(pictures, m.pictures, r), Sound: list(sound, m.sound, r)}
	for i, f := range sound {
		log.Sound[i].Damaged = f.sum == "" // silence may fill a gap
	}
	for i, f := range pictures {
		log.Pictures[i].Drift = m.drift(f, sound)
	}
	return log
}

// trim returns the frames from the first known one to the last.
func trim(frames []frame, known map[string]original) []frame {
	for len(frames) > 0 && known[frames[0].sum].clip == "" {
		frames = frames[1:]
	}
	for len(frames) > 0 && known[frames[len(frames)-1].sum].clip == "" {
		frames = frames[:len(frames)-1]
	}
	return frames
}

func list(frames []frame, known map[string]original, r *Recording) []Seen {
	all := make([]Seen, len(frames))
	for i, f := range frames {
		source := known[f.sum]
		all[i] = Seen{Arrived: r.arrivalOf(f.offset), Clip: source.clip, Damaged: source.clip == ""}
		if i == 0 {
			continue
		}
		before := frames[i-1]
		if !r.hasSeam(before.offset, f.offset) {
			all[i].Step = f.dts - before.dts
		}
		if source.clip != "" && known[before.sum].clip == source.clip {
			all[i].Moved = shortest(source.dts-known[before.sum].dts, source.length)
		}
	}
	return all
}

// shortest returns a distance within a looped clip as the shortest way, which may lead back.
func shortest(d, length time.Duration) time.Duration { return d - d.Round(length) }

// drift compares a picture with the sound that has the nearest timestamp in its part of the recording.
func (m *Mix) drift(picture frame, sound []frame) time.Duration {
	const around = 200 // frames
	source := m.pictures[picture.sum]
	if source.clip == "" || len(sound) == 0 {
		return NoSound
	}
	at := sort.Search(len(sound), func(i int) bool { return sound[i].offset > picture.offset })
	distance := func(f frame) time.Duration { return (f.pts - picture.pts).Abs() }
	near := sound[max(0, at-around):min(len(sound), at+around)]
	heard := slices.MinFunc(near, func(a, b frame) int { return int(distance(a) - distance(b)) })
	heardSource := m.sound[heard.sum]
	if heardSource.clip != source.clip || distance(heard) > MaxDrift {
		return NoSound
	}
	return shortest((picture.pts-source.pts)-(heard.pts-heardSource.pts), source.length).Abs()
}
