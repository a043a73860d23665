package handoff

import (
	"time"

	"srsx/proxy/media/m3u8"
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

// endWith returns the playlist up to a segment, which gets a duration. It returns nil if that
// segment is not listed.
func (l *listing) endWith(sequence int, duration time.Duration) []byte {
	i := sequence - l.Segments[0].Sequence
	if i < 0 || i >= len(l.Segments) {
		return nil
	}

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

// startOfLast returns the number of the first segment that ends within the last period. It does not
// go back to an earlier publisher's.
func (l *listing) startOfLast(period time.Duration) int {
	i := len(l.Segments) - 1
	for i > 0 && !l.Segments[i].Marked {
		period -= l.Segments[i].Duration()
		if period < 0 {
			break
		}
		i--
	}
	return l.Segments[i].Sequence
}

// next returns the number after the last segment, or 0 for a nil listing.
func (l *listing) next() int {
	if l == nil {
		return 0
	}
	return l.Next.Segment
}
