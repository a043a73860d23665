package hls

import (
	"time"

	"srsx/proxy/media/m3u8"
	"srsx/proxy/media/splice"
)

// listing is a media playlist that a [handoff] can shorten. It has at least one segment.
type listing struct {
	m3u8.Media

	text string
}

// parseListing returns nil for a playlist with no segment or too many, and for one with byte ranges
// or parts. Players of parts have nearly all of the open segment.
func parseListing(text string) *listing {
	m := m3u8.Parse(text)
	if m.Target == 0 || len(m.Segments) == 0 || m.HasParts || m.HasRanges {
		return nil
	}
	return &listing{Media: m, text: text}
}

// endWith returns the playlist up to a segment, which gets a duration.
func (l *listing) endWith(sequence int, duration time.Duration) []byte {
	i := sequence - l.Segments[0].Sequence
	start := 0
	if i > 0 {
		start = l.Segments[i-1].End
	}
	last := l.Segments[i]
	if duration != last.Duration() {
		last.SetDuration(duration)
	}
	return []byte(l.text[:start] + last.Tags + last.URI + "\n")
}

// cutNear returns the start of a segment, up to the key frame that is nearest to a time. Unless it
// is MPEG-TS with video, the result is all or nothing.
func cutNear(segment []byte, duration, want time.Duration) ([]byte, time.Duration) {
	size := len(segment)
	first := int64(-1)
	splitter := splice.NewTSSplitter()
	consider := func(offset int, at time.Duration) {
		if (at - want).Abs() < (duration - want).Abs() {
			size = offset
			duration = at
		}
	}
	consider(0, 0)
	for offset := 0; ; {
		m, n, err := splitter.Split(segment[offset:])
		if err != nil || n == 0 {
			return segment[:size], duration
		}
		if kind, _ := splice.Classify(m); kind == splice.KeyFrame {
			if first < 0 {
				first = int64(m.Timestamp)
			}
			consider(offset, time.Duration(int64(m.Timestamp)-first)*time.Millisecond)
		}
		offset += n
	}
}
