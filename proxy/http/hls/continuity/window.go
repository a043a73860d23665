package continuity

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"srsx/proxy"
)

// window is a media playlist at one moment (RFC 8216 section 4.3). It does not change once it
// is stored. Fields are exported for other peers.
type window struct {
	Head     string    `json:"head"` // playlist-wide tags, except the numbers below
	Version  int       `json:"version"`
	Target   int       `json:"target"`   // EXT-X-TARGETDURATION, in seconds
	Segments []segment `json:"segments"` // consecutive, and at least one
	Trailer  string    `json:"trailer"`  // what follows the last segment
	Length   int       `json:"length"`   // segments that the former origin used to list
	Context  bool      `json:"context"`  // it was fetched with SRS's hls_ctx

	skipped int // EXT-X-SKIP: segments before the first that a delta update leaves out
	padding int // bytes of white space around the URIs, which stay in memory with them
}

type segment struct {
	Sequence      int    `json:"sequence"`
	Discontinuity int    `json:"discontinuity"` // its discontinuity sequence number
	Marked        bool   `json:"marked"`        // EXT-X-DISCONTINUITY precedes it
	Tags          string `json:"tags"`          // all lines since the segment before
	URI           string `json:"uri"`

	// State from earlier segments. It is written out when they are dropped or the numbers change.
	Inherited []string `json:"inherited,omitempty"` // EXT-X-KEY and EXT-X-MAP
	Range     string   `json:"range,omitempty"`     // EXT-X-BYTERANGE with its offset
	Key       string   `json:"key,omitempty"`       // EXT-X-KEY that takes the sequence number as its IV
	IV        int      `json:"iv,omitempty"`        // that number

	Origin proxy.Fingerprint `json:"origin"`
	Run    int               `json:"run"`
}

func (w *window) first() int    { return w.Segments[0].Sequence }
func (w *window) last() segment { return w.Segments[len(w.Segments)-1] }
func (w *window) next() int     { return w.last().Sequence + 1 }
func (w *window) ended() bool   { return strings.Contains(w.Trailer, "#EXT-X-ENDLIST") }

// between returns the segments with numbers from one up to another, which is left out.
func (w *window) between(from, to int) []segment {
	index := func(n int) int { return min(max(n-w.first(), 0), len(w.Segments)) }
	return w.Segments[min(index(from), index(to)):index(to)]
}

// unused is the first number of which no player has seen a segment or a part.
func (w *window) unused() int {
	if strings.Contains(w.Trailer, "#EXT-X-PART:") {
		return w.next() + 1
	}
	return w.next()
}

// size estimates the memory that it takes, in bytes.
func (w *window) size() int {
	const perWindow, perSegment = 512, 256
	n := perWindow + len(w.Head) + len(w.Trailer) + w.padding + perSegment*cap(w.Segments)
	for _, s := range w.Segments {
		n += len(s.Tags) + len(s.URI) + len(s.Key) + len(s.Range)
	}
	return n
}

// Bounds of a playlist that is tracked. A day of one-second segments fits.
const (
	maxSegments  = 100_000
	maxInherited = 16       // key formats, and the map
	maxWindow    = 40 << 20 // bytes, by size
)

// parser is the state between the lines of a playlist.
type parser struct {
	window

	head      strings.Builder
	segment   segment // the next one
	inherited []string
	rangeEnd  int
}

// parse returns nil for a text that is no media playlist, has no segment or is out of bounds.
func parse(text string, origin proxy.Fingerprint) *window {
	text = strings.TrimPrefix(text, "\ufeff")
	if !strings.HasPrefix(text, "#EXTM3U") {
		return nil
	}
	p := parser{segment: segment{Origin: origin}}
	p.Segments = make([]segment, 0, min(strings.Count(text, "#EXTINF"), maxSegments))
	start := 0
	end := 0
	for raw := range strings.Lines(text) {
		switch line := strings.TrimSpace(raw); {
		case len(p.Segments) >= maxSegments, len(p.inherited) > maxInherited:
			return nil
		case line == "":
		case line[0] == '#':
			p.readTag(line)
		default:
			s := &p.segment
			s.Tags = text[start:end]
			s.URI = line
			s.IV = s.Sequence
			p.Segments = append(p.Segments, *s)
			s.Sequence = s.Sequence + 1
			s.Marked = false
			s.Range = ""
			s.Inherited = p.inherited
			start = end + len(raw)
			p.padding += len(raw) - len(line)
		}
		end += len(raw)
	}
	p.Head = p.head.String()
	p.Trailer = text[start:]
	if p.Target == 0 || len(p.Segments) == 0 || p.size() > maxWindow {
		return nil
	}
	return &p.window
}

func (p *parser) readTag(line string) {
	tag, value, _ := strings.Cut(line, ":")
	switch s := &p.segment; tag {
	case "#EXT-X-VERSION":
		p.Version = number(value)
	case "#EXT-X-TARGETDURATION":
		const maxTarget = 3600
		p.Target = min(max(number(value), 1), maxTarget)
	case "#EXT-X-DISCONTINUITY":
		s.Discontinuity = s.Discontinuity + 1
		s.Marked = true
	case "#EXT-X-BYTERANGE":
		length, offset, explicit := strings.Cut(value, "@")
		if explicit {
			p.rangeEnd = number(offset)
		}
		s.Range = fmt.Sprintf("%s:%s@%d", tag, length, p.rangeEnd)
		p.rangeEnd += number(length)
	case "#EXT-X-KEY", "#EXT-X-MAP":
		p.inherit(tag, strings.Clone(line)) // a later window may carry the segment, but not this text
	default:
		if isHeadTag(tag) {
			p.head.WriteString(line + "\n")
		} else if len(p.Segments) == 0 {
			p.readStart(tag, value)
		}
	}
}

// readStart reads the tags that number the first segment.
func (p *parser) readStart(tag, value string) {
	switch tag {
	case "#EXT-X-MEDIA-SEQUENCE":
		p.segment.Sequence = number(value) + p.skipped
	case "#EXT-X-DISCONTINUITY-SEQUENCE":
		p.segment.Discontinuity = number(value)
	case "#EXT-X-SKIP":
		skipped := number(attribute(value, "SKIPPED-SEGMENTS="))
		p.segment.Sequence = p.segment.Sequence - p.skipped + skipped
		p.skipped = skipped
	}
}

// inherit replaces the current key or map of the same format (RFC 8216 sections 4.3.2.4 and 5.2).
func (p *parser) inherit(tag, line string) {
	format := func(line string) string { return strings.TrimPrefix(attribute(line, "KEYFORMAT="), `"identity"`) }
	p.inherited = append(slices.DeleteFunc(slices.Clone(p.inherited), func(old string) bool {
		return strings.HasPrefix(old, tag) && format(old) == format(line)
	}), line)
	if tag == "#EXT-X-KEY" && format(line) == "" {
		p.segment.Key = line
		if attribute(line, "METHOD=") == "NONE" || attribute(line, "IV=0") != "" {
			p.segment.Key = ""
		}
	}
}

func isHeadTag(tag string) bool {
	switch tag {
	case "#EXT-X-PLAYLIST-TYPE", "#EXT-X-I-FRAMES-ONLY", "#EXT-X-INDEPENDENT-SEGMENTS", "#EXT-X-START",
		"#EXT-X-DEFINE", "#EXT-X-PART-INF", "#EXT-X-SERVER-CONTROL", "#EXT-X-ALLOW-CACHE":
		return true
	default:
		return false
	}
}

// attribute returns what follows a prefix, up to the next comma.
func attribute(list, prefix string) string {
	_, value, _ := strings.Cut(list, prefix)
	value, _, _ = strings.Cut(value, ",")
	return value
}

// number parses at most 53 bits, as a browser does. It returns 0 for invalid text.
func number(text string) int {
	n, _ := strconv.ParseUint(strings.TrimSpace(text), 10, 53)
	return int(n)
}
