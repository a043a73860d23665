package continuity

import (
	"path"
	"slices"
	"strings"
	"time"

	"srsx/proxy/media/m3u8"
	"srsx/proxy/origin/fingerprint"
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
	m3u8.Segment

	Origin fingerprint.Full `json:"origin"`
	Run    int              `json:"run"`
	IsGap  bool             `json:"gap,omitempty"` // only another peer has the file; see [Tracker.withGaps]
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

// startOfLast returns the number of the segment from which on a period passes before the number end, or the first.
func (w *window) startOfLast(period time.Duration, end int) int {
	for ; period > 0 && end > w.first(); end-- {
		period -= durationOf(w.between(end-1, end))
	}

	return end
}

// firstWithMedia returns the number after the gaps with which MediaMTX pads a new low-latency playlist.
func (w *window) firstWithMedia() int {
	for _, s := range w.Segments {
		if !strings.Contains(s.Tags, "#EXT-X-GAP") {
			return s.Sequence
		}
	}
	return w.next()
}

// renames reports whether the segment with a number is listed under another name.
func (w *window) renames(sequence int, name string) bool {
	same := w.between(sequence, sequence+1)
	return name != "" && len(same) > 0 && same[0].name() != name
}

// name returns the file's name. Its folder and its query may differ between requests.
func (s segment) name() string { return nameOf(s.URI) }

func nameOf(uri string) string {
	file, _, _ := strings.Cut(uri, "?")
	return path.Base(file)
}

// names reports whether a file is the segment, or is in its tags or in more of them, as a key, a map or a part.
func (s segment) names(file, more string) bool {
	for line := range m3u8.Lines(s.Tags + strings.Join(s.Inherited, "\n") + "\n" + more) {
		uri, _ := line.Attribute("URI")
		if nameOf(uri) == file {
			return true
		}
	}

	return s.name() == file
}

// unused is the first number of which no player has seen a segment or a part.
func (w *window) unused() int {
	if strings.Contains(w.Trailer, "#EXT-X-PART:") {
		return w.next() + 1
	}
	return w.next()
}

// size estimates the memory that it takes, in bytes. Keys and maps count for each segment, as another peer gets them.
func (w *window) size() int {
	const perWindow, perSegment = 512, 256
	n := perWindow + len(w.Head) + len(w.Trailer) + w.padding + perSegment*cap(w.Segments)
	for _, s := range w.Segments {
		n += len(s.Tags) + len(s.URI) + len(s.Key) + len(s.Range)
		for _, line := range s.Inherited {
			n += len(line)
		}
	}
	return n
}

// maxWindow bounds a playlist that is tracked, in bytes by [window.size].
const maxWindow = 40 << 20

// parse returns nil for a text that is no media playlist, has no segment or is out of bounds.
func parse(text string, origin fingerprint.Full) *window {
	m := m3u8.Parse(text)
	if m.Target == 0 || len(m.Segments) == 0 {
		return nil
	}
	w := &window{
		Head: m.Head, Version: m.Version, Target: int(m.Target / time.Second), Trailer: m.Trailer,
		Segments: make([]segment, len(m.Segments)), skipped: m.Skipped, padding: len(text) - len(m.Trailer),
	}
	for i, s := range m.Segments {
		w.Segments[i] = segment{Segment: s, Origin: origin}
		w.padding -= len(s.Tags) + len(s.URI)
	}
	if w.size() > min(maxWindow, m3u8.MaxBuilt(len(text))) {
		return nil
	}
	return w
}

func durationOf(segments []segment) (sum time.Duration) {
	for i := range segments {
		sum += segments[i].Duration()
	}
	return sum
}

func (w *window) targets(n int) time.Duration { return time.Duration(n*w.Target) * time.Second }

// hasStart reports whether the origin still lists the first segment of a publisher.
func (w *window) hasStart() bool { return w.first() == 0 || w.Segments[0].Marked }

// lastMarked returns the number of the segment after the last discontinuity, or of the first.
func (w *window) lastMarked() int {
	for _, s := range slices.Backward(w.Segments) {
		if s.Marked {
			return s.Sequence
		}
	}

	return w.firstWithMedia()
}
