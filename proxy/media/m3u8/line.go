// Package m3u8 reads HLS playlists (RFC 8216). It does no I/O, and all that it returns refers to the
// text that it was given. So a caller can change one URI and pass on every other byte, also of tags
// that this package does not know.
//
// Sections of "rfc8216bis" refer to draft-pantos-hls-rfc8216bis.
package m3u8

import (
	"bytes"
	"iter"
	"strconv"
	"strings"
	"time"
)

const (
	byteOrderMark = "\ufeff"
	magic         = "#EXTM3U"
)

// IsPlaylist reports whether a text starts as a playlist does.
func IsPlaylist(text []byte) bool {
	return bytes.HasPrefix(bytes.TrimPrefix(text, []byte(byteOrderMark)), []byte(magic))
}

// IsMaster reports whether a text is a playlist that lists variants.
func IsMaster(text []byte) bool {
	return IsPlaylist(text) && bytes.Contains(text, []byte("#EXT-X-STREAM-INF:"))
}

// Line is a tag, a comment, a URI or a blank line (RFC 8216 section 4.1).
type Line struct {
	Raw   string // with white space and line ending
	Text  string // without them
	Start int    // of Text in Raw

	Tag   string // of a tag or comment: up to the colon, such as "#EXTINF"
	Value string // after the colon
}

// IsURI reports whether the line's Text is a URI.
func (l Line) IsURI() bool { return l.Text != "" && l.Tag == "" }

// Lines yields the lines of a text.
func Lines(text string) iter.Seq[Line] {
	return func(yield func(Line) bool) {
		for raw := range strings.Lines(text) {
			if !yield(parseLine(raw)) {
				return
			}
		}
	}
}

func parseLine(raw string) Line {
	const space = " \t\r\n"
	rest := strings.TrimLeft(strings.TrimPrefix(raw, byteOrderMark), space)
	line := Line{Raw: raw, Text: strings.TrimRight(rest, space), Start: len(raw) - len(rest)}
	if strings.HasPrefix(line.Text, "#") {
		line.Tag, line.Value, _ = strings.Cut(line.Text, ":")
	}
	return line
}

// Attribute is one member of an attribute list (RFC 8216 section 4.2).
type Attribute struct {
	Name   string
	Value  string // without its quotes
	Quoted bool
	Start  int // of Value in the list
}

// Attributes yields the members of a list. An unclosed quote ends the list.
func Attributes(list string) iter.Seq[Attribute] {
	return func(yield func(Attribute) bool) {
		for at := 0; at < len(list); {
			size := strings.IndexAny(list[at:], "=,")
			if size < 0 {
				return
			}
			name := strings.TrimSpace(list[at : at+size])
			at += size + 1
			if list[at-1] == ',' {
				continue
			}
			a := Attribute{Name: name, Quoted: strings.HasPrefix(list[at:], `"`), Start: at}
			end := ","
			if a.Quoted {
				a.Start++
				end = `"`
			}
			value, _, closed := strings.Cut(list[a.Start:], end)
			a.Value = value
			if a.Quoted && !closed {
				return
			}
			if !yield(a) {
				return
			}
			at = a.Start + len(value) + len(end)
		}
	}
}

// Attribute returns the first value of a name in the tag's attribute list.
func (l Line) Attribute(name string) (value string, found bool) {
	for a := range Attributes(l.Value) {
		if a.Name == name {
			return a.Value, true
		}
	}
	return "", false
}

// Number parses at most 53 bits, as a browser does. It returns 0 for invalid text.
func Number(text string) int {
	n, _ := strconv.ParseUint(strings.TrimSpace(text), 10, 53)
	return int(n)
}

// TargetDuration parses the value of EXT-X-TARGETDURATION. The result is between a second and an hour.
func TargetDuration(value string) time.Duration {
	const limit = 3600 // seconds
	return time.Duration(min(max(Number(value), 1), limit)) * time.Second
}

// SegmentDuration parses the value of EXTINF. It returns 0 for invalid text.
func SegmentDuration(value string) time.Duration { return seconds(value) }

// seconds parses a decimal number that ends at a comma. It returns 0 for invalid text.
func seconds(text string) time.Duration {
	const limit = 1 << 20
	text, _, _ = strings.Cut(text, ",")
	n, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
	inRange := n > 0 && n < limit // false for NaN
	if err != nil || !inRange {
		return 0
	}
	return time.Duration(n * float64(time.Second))
}
