package rewrite

import (
	"strconv"

	"srsx/proxy/media/m3u8"
)

// Origins write new content under old names. So an edge adds a mark to the run in a file's hint, which
// is part of the cache key. To earlier releases it is just another run.
const (
	// ChangingMark is for a map or key. An encoder that returns with another size gets a new init.mp4,
	// and the playlist need not show that.
	ChangingMark = "~"
	// GrowingMark is for a file that is listed in byte ranges, which the origin may still append to.
	GrowingMark = "+"
	// sequenceMark precedes the number of a segment, whose name may come round again.
	sequenceMark = "."
)

// marker finds the mark for each URI of a playlist, line by line.
type marker struct {
	sequence int  // of the next segment
	isMedia  bool // the playlist lists segments
	isRanged bool // the next segment is a byte range
}

// next reads a line, and returns the mark for its URIs.
func (m *marker) next(line m3u8.Line) (mark string) {
	switch line.Tag {
	case "#EXT-X-MAP", "#EXT-X-KEY", "#EXT-X-SESSION-KEY":
		return ChangingMark
	case "#EXT-X-PART":
		if _, isRanged := line.Attribute("BYTERANGE"); isRanged {
			return GrowingMark
		}
	case "#EXT-X-MEDIA-SEQUENCE":
		m.sequence = m3u8.Number(line.Value)
	case "#EXTINF":
		m.isMedia = true
	case "#EXT-X-BYTERANGE":
		m.isRanged = true
	}

	if !line.IsURI() || !m.isMedia {
		return ""
	}

	mark = sequenceMark + strconv.FormatInt(int64(m.sequence), 36)
	if m.isRanged {
		mark = GrowingMark
	}

	m.sequence++
	m.isRanged = false
	return mark
}
