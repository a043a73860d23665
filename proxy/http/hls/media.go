package hls

import (
	"bytes"
	"math"
	"net/url"
	"strconv"
	"strings"
	"time"
)

const (
	byteOrderMark = "\ufeff"
	magic         = "#EXTM3U"
)

func isM3U(text []byte) bool {
	return bytes.HasPrefix(bytes.TrimPrefix(text, []byte(byteOrderMark)), []byte(magic))
}

func isMaster(text []byte) bool {
	return isM3U(text) && bytes.Contains(text, []byte("#EXT-X-STREAM-INF:"))
}

// contextQuery recognizes the master playlist by which SRS assigns an hls_ctx: its only URI is the
// requested file. It returns the query of that URI, or "".
func contextQuery(text []byte, requested string) (query string) {
	if !isMaster(text) {
		return ""
	}
	for line := range bytes.Lines(text) {
		line = bytes.TrimSpace(line)
		if len(line) == 0 || line[0] == '#' {
			continue
		}
		u, err := parseURI(string(line))
		if err != nil || (&url.URL{Path: requested}).ResolveReference(u).Path != requested || !u.Query().Has(paramContext) || query != "" {
			return ""
		}
		query = u.RawQuery
	}
	return query
}

// mediaInfo is what an edge needs to know of one version of a media playlist. Sections of
// "rfc8216bis" refer to draft-pantos-hls-rfc8216bis.
type mediaInfo struct {
	target    time.Duration // EXT-X-TARGETDURATION; 0: it is no media playlist
	first     int           // EXT-X-MEDIA-SEQUENCE
	next      position      // the first one that is not listed yet
	ended     bool          // EXT-X-ENDLIST
	canBlock  bool          // CAN-BLOCK-RELOAD
	skipUntil time.Duration // CAN-SKIP-UNTIL; 0: nothing may be skipped
}

// position is a media sequence number and the index of a part in that segment.
type position struct{ segment, part int }

// wholeSegment is the part index after all parts of a segment.
const wholeSegment = math.MaxInt

func (p position) after(q position) bool {
	return p.segment > q.segment || (p.segment == q.segment && p.part > q.part)
}

// mustWait reports whether a reload has to block for a position. at may be nil.
func (m *mediaInfo) mustWait(at *position) bool {
	return at != nil && m.canBlock && !m.ended && !m.next.after(*at)
}

// isTooFarAhead reports whether to refuse a blocking reload (rfc8216bis section 6.2.5.2).
func (m *mediaInfo) isTooFarAhead(at *position) bool {
	const (
		segments = 1  // after the one in progress
		parts    = 15 // three seconds of the shortest parts
	)
	switch {
	case at.segment > m.next.segment+segments:
		return true
	case at.part == wholeSegment:
		return false
	case at.segment > m.next.segment:
		return at.part > parts
	default:
		return at.part > m.next.part+parts
	}
}

func parseMedia(text []byte) mediaInfo {
	var m mediaInfo
	for line := range bytes.Lines(text) {
		line = bytes.TrimSpace(line)
		tag, value, _ := bytes.Cut(line, []byte(":"))
		switch {
		case len(line) == 0:
		case line[0] != '#':
			m.next = position{segment: m.next.segment + 1}
		case !bytes.HasPrefix(line, []byte("#EXT-X-")):
		default:
			m.parseTag(string(tag), string(value))
		}
	}
	return m
}

func (m *mediaInfo) parseTag(tag, value string) {
	switch tag {
	case "#EXT-X-TARGETDURATION":
		m.target = parseSeconds([]byte(value))
	case "#EXT-X-MEDIA-SEQUENCE":
		if n, err := strconv.ParseUint(value, 10, 31); err == nil {
			m.first, m.next.segment = int(n), int(n)+m.next.segment-m.first
		}
	case "#EXT-X-PART":
		m.next.part++
	case "#EXT-X-ENDLIST":
		m.ended = true
	case "#EXT-X-SERVER-CONTROL":
		m.canBlock = strings.Contains(value, "CAN-BLOCK-RELOAD=YES")
		if _, until, ok := strings.Cut(value, "CAN-SKIP-UNTIL="); ok {
			m.skipUntil = parseDecimal(until)
		}
	}
}

// parseDecimal reads a number of seconds that ends at a comma.
func parseDecimal(text string) time.Duration {
	text, _, _ = strings.Cut(text, ",")
	const limit = 1 << 20 // seconds
	n, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
	if err != nil || !(n > 0 && n < limit) {
		return 0
	}
	return time.Duration(n * float64(time.Second))
}

// ttl is how long to cache the playlist. Players reload at most twice per target duration (RFC 8216
// section 6.3.4).
func (m *mediaInfo) ttl() time.Duration {
	const (
		minTTL   = 100 * time.Millisecond
		otherTTL = time.Second // a master playlist or another document
		endedTTL = time.Minute // nothing will be added
	)
	switch {
	case m.target == 0:
		return otherTTL
	case m.ended:
		return endedTTL
	default:
		return max(m.target/2, minTTL)
	}
}

// delta returns the delta update, which skips segments older than CAN-SKIP-UNTIL (rfc8216bis
// section 6.2.5.1). It returns nil if there are none.
func (m *mediaInfo) delta(text []byte) []byte {
	skipped := m.skippable(text)
	if skipped == 0 {
		return nil
	}
	var out bytes.Buffer
	left := skipped
	for line := range bytes.Lines(text) {
		switch {
		case left == 0:
			out.Write(line)
		case len(bytes.TrimSpace(line)) == 0:
		case line[0] != '#':
			left--
			if left == 0 {
				out.WriteString("#EXT-X-SKIP:SKIPPED-SEGMENTS=" + strconv.Itoa(skipped) + "\n")
			}
		case bytes.HasPrefix(line, []byte("#EXT-X-VERSION:")):
			const minVersion = 9 // has EXT-X-SKIP
			version, err := strconv.Atoi(string(bytes.TrimSpace(line[len("#EXT-X-VERSION:"):])))
			if err != nil || version < minVersion {
				version = minVersion
			}
			out.WriteString("#EXT-X-VERSION:" + strconv.Itoa(version) + "\n")
		case !isSegmentLine(line):
			out.Write(line)
		}
	}
	return out.Bytes()
}

// skippable counts the segments that a delta leaves out.
func (m *mediaInfo) skippable(text []byte) int {
	if m.skipUntil == 0 {
		return 0
	}
	var ends []time.Duration // of each segment, from the first one's start
	var length time.Duration
	for line := range bytes.Lines(text) {
		if value, ok := bytes.CutPrefix(line, []byte("#EXTINF:")); ok {
			length += parseDecimal(string(value))
		} else if len(bytes.TrimSpace(line)) > 0 && line[0] != '#' {
			ends = append(ends, length)
		}
	}
	count := 0
	for count < len(ends) && length-ends[count] >= m.skipUntil {
		count++
	}
	return count
}

// isSegmentLine reports whether a line belongs to one segment (rfc8216bis section 4.4.4).
func isSegmentLine(line []byte) bool {
	tag, _, _ := bytes.Cut(bytes.TrimSpace(line), []byte(":"))
	switch string(tag) {
	case "#EXTINF", "#EXT-X-BYTERANGE", "#EXT-X-DISCONTINUITY", "#EXT-X-KEY", "#EXT-X-MAP",
		"#EXT-X-PROGRAM-DATE-TIME", "#EXT-X-GAP", "#EXT-X-BITRATE", "#EXT-X-PART":
		return true
	default:
		return !bytes.HasPrefix(tag, []byte("#EXT"))
	}
}
