package m3u8

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Delta returns the delta update of a media playlist, which skips the segments that are older than
// CAN-SKIP-UNTIL (rfc8216bis section 6.2.5.1). It returns nil if there are none, or if one of them starts
// a discontinuity: after a change of origins, even an old segment may be new to the player.
func Delta(text string) []byte {
	const minVersion = 9 // has EXT-X-SKIP
	m := Parse(text)
	count := m.skippable()
	hidesDiscontinuity := slices.ContainsFunc(m.Segments[:count], func(s Segment) bool { return s.Marked })
	if count == 0 || hidesDiscontinuity {
		return nil
	}

	end := m.Segments[count-1].End
	var delta []byte
	for line := range Lines(text[:end]) {
		switch {
		case line.Tag == "#EXT-X-VERSION":
			delta = fmt.Appendf(delta, "#EXT-X-VERSION:%d\n", max(m.Version, minVersion))
		case !belongsToSegment(line):
			delta = append(delta, line.Raw...)
		}
	}
	delta = fmt.Appendf(delta, "#EXT-X-SKIP:SKIPPED-SEGMENTS=%d\n", count)
	return append(delta, text[end:]...)
}

// skippable counts the segments that a delta update leaves out.
func (m *Media) skippable() int {
	if m.SkipUntil == 0 {
		return 0
	}
	count := len(m.Segments)
	var kept time.Duration
	for count > 0 && kept < m.SkipUntil {
		count--
		kept += m.Segments[count].Duration()
	}
	return count
}

// belongsToSegment reports whether a line is skipped with its segment (rfc8216bis section 4.4.4).
func belongsToSegment(line Line) bool {
	switch line.Tag {
	case "#EXTINF", "#EXT-X-BYTERANGE", "#EXT-X-DISCONTINUITY", "#EXT-X-KEY", "#EXT-X-MAP",
		"#EXT-X-PROGRAM-DATE-TIME", "#EXT-X-GAP", "#EXT-X-BITRATE", "#EXT-X-PART":
		return true
	default:
		return !strings.HasPrefix(line.Tag, "#EXT")
	}
}
