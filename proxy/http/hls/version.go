package hls

import (
	"path"
	"strconv"
	"strings"
	"time"

	"srsx/proxy/media/m3u8"
)

// Origins write new content under old names. So an edge adds a mark to the run in a file's hint, which
// is part of the cache key. To earlier releases it is just another run.
const (
	// changingMark is for a map or key. An encoder that returns with another size gets a new init.mp4,
	// and the playlist need not show that.
	changingMark = "~"
	// growingMark is for a file that is listed in byte ranges, which the origin may still append to.
	growingMark = "+"
	// sequenceMark precedes the number of a segment, whose name may come round again.
	sequenceMark = "."

	changingTTL = time.Second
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
		return changingMark
	case "#EXT-X-PART":
		if _, isRanged := line.Attribute("BYTERANGE"); isRanged {
			return growingMark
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
		mark = growingMark
	}
	m.sequence++
	m.isRanged = false
	return mark
}

// mayChange reports whether the file is a map or a key, by its hint or else by its name.
func (r *resource) mayChange() bool {
	if r.hint.run != "" {
		return strings.HasSuffix(r.hint.run, changingMark)
	}
	return isInit(r.file.Path) || path.Ext(r.file.Path) == ".key"
}

// isInit reports whether a file is named like init.mp4, video-init.mp4 or init-stream0.m4s.
func isInit(file string) bool {
	name := strings.TrimSuffix(path.Base(file), path.Ext(file))
	return strings.HasSuffix(name, "init") || strings.HasPrefix(name, "init-") || strings.HasPrefix(name, "init_")
}

// outgrows reports whether a range of a growing file may have been written after its first size bytes.
func (r *request) outgrows(size int64) bool {
	if !strings.HasSuffix(r.hint.run, growingMark) {
		return false
	}
	_, last, _ := strings.Cut(r.Header.Get("Range"), "-")
	end, err := strconv.ParseInt(last, 10, 64)
	return err != nil || end >= size
}
