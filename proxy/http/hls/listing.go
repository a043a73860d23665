package hls

import (
	"bytes"
	"fmt"
	"strings"
	"time"

	"srsx/proxy/media/splice"
)

// listing is a media playlist that a [handoff] can shorten.
type listing struct {
	mediaInfo

	text     []byte          // up to the last URI
	segments []listedSegment // at least one
}

type listedSegment struct {
	uri                   string
	duration              time.Duration
	tagStart, tagEnd, end int // offsets of its EXTINF line, and after its URI
}

// parseListing returns nil for a playlist with no segment or too many, and for one with byte ranges
// or parts. Players of parts have nearly all of the open segment.
func parseListing(text []byte) *listing {
	const maxSegments = 100_000 // a day of one-second segments fits
	l := &listing{mediaInfo: parseMedia(text)}
	var s listedSegment
	for raw := range bytes.Lines(text) {
		s.end += len(raw)
		line := strings.TrimSpace(string(raw))
		switch tag, value, _ := strings.Cut(line, ":"); {
		case tag == "#EXT-X-PART", tag == "#EXT-X-BYTERANGE", len(l.segments) > maxSegments:
			return nil
		case tag == "#EXTINF":
			s.duration = parseDecimal(value)
			s.tagStart = s.end - len(raw)
			s.tagEnd = s.end
		case line != "" && line[0] != '#':
			s.uri = line
			l.segments = append(l.segments, s)
			l.text = text[:s.end]
		}
	}
	if l.target == 0 || l.segments == nil {
		return nil
	}
	return l
}

// endWith returns the playlist up to a segment, whose duration may have changed.
func (l *listing) endWith(s listedSegment) []byte {
	return fmt.Appendf(nil, "%s#EXTINF:%.3f,\n%s", l.text[:s.tagStart], s.duration.Seconds(), l.text[s.tagEnd:s.end])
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
