package m3u8

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
)

// Bounds of the segments that [Parse] returns. A day of one-second segments fits.
const (
	maxSegments  = 100_000
	maxInherited = 16 // key formats, and the map
)

// What is built from a playlist has at most baseBuilt bytes, and maxGrowth for each of its own. Hints make a playlist
// about ten times longer. The rest is for a long token or key that is written once, and applies to each segment.
const (
	baseBuilt = 1 << 20
	maxGrowth = 64
)

// MaxBuilt returns how many bytes may be built from size bytes of a playlist.
func MaxBuilt(size int) int { return baseBuilt + maxGrowth*size }

// Media is a media playlist (RFC 8216 section 4.3).
type Media struct {
	Summary

	Version int
	Head    string // the lines for which [IsHeadTag] is true
	Skipped int    // EXT-X-SKIP: segments before the first that a delta update leaves out
	// Segments are consecutive. They are nil in a playlist that is out of bounds.
	Segments []Segment
	Trailer  string // what follows the last segment

	HasParts, HasRanges bool
	NextPart            string // the URI that EXT-X-PRELOAD-HINT announces
}

// Summary is the state of a media playlist. It does not refer to the text.
type Summary struct {
	Target    time.Duration // EXT-X-TARGETDURATION; 0: it is no media playlist
	Longest   time.Duration // of the values of EXTINF
	First     int           // EXT-X-MEDIA-SEQUENCE
	Next      Position      // the first one that is not listed yet
	Ended     bool          // EXT-X-ENDLIST
	CanBlock  bool          // CAN-BLOCK-RELOAD
	SkipUntil time.Duration // CAN-SKIP-UNTIL; 0: nothing may be skipped
}

// Position is a media sequence number and the index of a part in that segment.
type Position struct{ Segment, Part int }

// WholeSegment is the part index after all parts of a segment.
const WholeSegment = math.MaxInt

// After reports whether p comes later than q.
func (p Position) After(q Position) bool {
	if p.Segment != q.Segment {
		return p.Segment > q.Segment
	}
	return p.Part > q.Part
}

// Segment is a URI with its tags. Peers of all releases exchange it as JSON.
type Segment struct {
	Sequence      int    `json:"sequence"`
	Discontinuity int    `json:"discontinuity"` // its discontinuity sequence number
	Marked        bool   `json:"marked"`        // EXT-X-DISCONTINUITY precedes it
	Tags          string `json:"tags"`          // all lines since the segment before
	URI           string `json:"uri"`
	End           int    `json:"-"` // offset in the text after the line of its URI

	// State from earlier segments. A writer needs it when it drops them or changes the numbers.
	Inherited []string `json:"inherited,omitempty"` // EXT-X-KEY and EXT-X-MAP
	Range     string   `json:"range,omitempty"`     // EXT-X-BYTERANGE with its offset
	Key       string   `json:"key,omitempty"`       // EXT-X-KEY that takes the sequence number as its IV
	IV        int      `json:"iv,omitempty"`        // that number
}

// Duration returns the value of EXTINF, or 0.
func (s *Segment) Duration() time.Duration {
	for line := range Lines(s.Tags) {
		if line.Tag == "#EXTINF" {
			return SegmentDuration(line.Value)
		}
	}
	return 0
}

// SetDuration replaces the EXTINF in Tags.
func (s *Segment) SetDuration(d time.Duration) {
	var tags []byte
	for line := range Lines(s.Tags) {
		if line.Tag == "#EXTINF" {
			tags = fmt.Appendf(tags, "#EXTINF:%.3f,\n", d.Seconds())
		} else {
			tags = append(tags, line.Raw...)
		}
	}
	s.Tags = string(tags)
}

// IsHeadTag reports whether a tag applies to the whole playlist, and has no field in [Media].
func IsHeadTag(tag string) bool {
	switch tag {
	case "#EXT-X-PLAYLIST-TYPE", "#EXT-X-I-FRAMES-ONLY", "#EXT-X-INDEPENDENT-SEGMENTS", "#EXT-X-START",
		"#EXT-X-DEFINE", "#EXT-X-PART-INF", "#EXT-X-SERVER-CONTROL", "#EXT-X-ALLOW-CACHE":
		return true
	default:
		return false
	}
}

// parser is the state between the lines of a playlist.
type parser struct {
	Media

	head        strings.Builder
	segment     Segment // the next one
	count       int     // of segments so far
	inherited   []string
	rangeEnd    int
	outOfBounds bool
}

// Parse reads a media playlist. It ignores what it does not understand. Any other text has no Target.
func Parse(text string) Media {
	if !strings.HasPrefix(strings.TrimPrefix(text, byteOrderMark), magic) {
		return Media{}
	}
	var p parser
	p.Segments = make([]Segment, 0, min(strings.Count(text, "\n")/2+1, maxSegments))
	start := 0 // of the next segment's tags
	offset := 0
	for line := range Lines(text) {
		end := offset + len(line.Raw)
		if line.IsURI() {
			p.addSegment(text[start:offset], line.Text, end)
			start = end
		} else {
			p.readTag(line)
		}
		offset = end
	}
	p.Head = p.head.String()
	p.Trailer = text[start:]
	p.Next.Segment = p.segment.Sequence
	if p.outOfBounds {
		p.Segments = nil
	}
	return p.Media
}

func (p *parser) addSegment(tags, uri string, end int) {
	s := &p.segment
	s.Tags = tags
	s.URI = uri
	s.End = end
	s.IV = s.Sequence
	p.count++
	if p.count > maxSegments {
		p.outOfBounds = true
	} else {
		p.Segments = append(p.Segments, *s)
	}
	s.Sequence++
	s.Marked = false
	s.Range = ""
	s.Inherited = p.inherited
	p.Next.Part = 0
}

func (p *parser) readTag(line Line) {
	if IsHeadTag(line.Tag) {
		p.head.WriteString(line.Text + "\n")
	}
	if p.count == 0 {
		p.readStart(line)
	}
	switch line.Tag {
	case "#EXT-X-VERSION":
		p.Version = Number(line.Value)
	case "#EXT-X-TARGETDURATION":
		p.Target = TargetDuration(line.Value)
	case "#EXTINF":
		p.Longest = max(p.Longest, SegmentDuration(line.Value))
	case "#EXT-X-SERVER-CONTROL":
		blocks, _ := line.Attribute("CAN-BLOCK-RELOAD")
		until, _ := line.Attribute("CAN-SKIP-UNTIL")
		p.CanBlock = blocks == "YES"
		p.SkipUntil = seconds(until)
	case "#EXT-X-ENDLIST":
		p.Ended = true
	case "#EXT-X-DISCONTINUITY":
		p.segment.Discontinuity++
		p.segment.Marked = true
	case "#EXT-X-PART":
		p.HasParts = true
		p.Next.Part++
	case "#EXT-X-PRELOAD-HINT":
		kind, _ := line.Attribute("TYPE")
		if kind == "PART" && p.NextPart == "" {
			p.NextPart, _ = line.Attribute("URI")
		}
	case "#EXT-X-BYTERANGE":
		p.readRange(line)
	case "#EXT-X-KEY", "#EXT-X-MAP":
		p.inherit(line)
	}
}

// readStart reads the tags that number the first segment.
func (p *parser) readStart(line Line) {
	switch line.Tag {
	case "#EXT-X-MEDIA-SEQUENCE":
		p.First = Number(line.Value)
	case "#EXT-X-DISCONTINUITY-SEQUENCE":
		p.segment.Discontinuity = Number(line.Value)
	case "#EXT-X-SKIP":
		skipped, _ := line.Attribute("SKIPPED-SEGMENTS")
		p.Skipped = Number(skipped)
	}
	p.segment.Sequence = p.First + p.Skipped
}

func (p *parser) readRange(line Line) {
	length, offset, explicit := strings.Cut(line.Value, "@")
	if explicit {
		p.rangeEnd = Number(offset)
	}
	p.segment.Range = fmt.Sprintf("%s:%s@%d", line.Tag, length, p.rangeEnd)
	p.rangeEnd += Number(length)
	p.HasRanges = true
}

// inherit replaces the current key or map of the same format (RFC 8216 sections 4.3.2.4 and 5.2).
func (p *parser) inherit(line Line) {
	if p.outOfBounds {
		return
	}
	text := strings.Clone(line.Text) // a segment may outlive the playlist, and must not keep all of it in memory
	format := keyFormat(line)
	others := slices.DeleteFunc(slices.Clone(p.inherited), func(old string) bool {
		return strings.HasPrefix(old, line.Tag) && keyFormat(parseLine(old)) == format
	})
	p.inherited = slices.Concat(others, []string{text})
	p.outOfBounds = len(p.inherited) > maxInherited
	if line.Tag != "#EXT-X-KEY" || format != "" {
		return
	}
	method, _ := line.Attribute("METHOD")
	_, hasIV := line.Attribute("IV")
	p.segment.Key = text
	if method == "NONE" || hasIV {
		p.segment.Key = ""
	}
}

// keyFormat returns "" for the default format.
func keyFormat(line Line) string {
	format, _ := line.Attribute("KEYFORMAT")
	if format == "identity" {
		return ""
	}
	return format
}
