package judge

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// The links of a peer expire in steps, and change at each. promises.md lists that as a departure from RFC 8216.
const (
	linkStep = 6 * time.Hour
	cacheLag = 5 * time.Second // for which an edge may still have a version from before a step
)

// Playlists checks that the versions of one viewer's media playlist follow each other as RFC 8216 allows in
// sections 6.2.1 and 6.2.2, and that their segments exist. The zero value is ready for concurrent use.
type Playlists struct {
	mu      sync.Mutex // guards the rest
	last    listing
	changes []string
	missing map[int]string // by media sequence number
}

type listing struct {
	loaded   time.Time
	first    int
	target   float64 // seconds
	segments []listedSegment
	// isJoined is true once a peer writes the playlist. Until then it is the origin's, and SRS and nginx-rtmp
	// count no discontinuities.
	isJoined bool
}

type listedSegment struct {
	uri           string
	seconds       float64
	discontinuity int // its discontinuity sequence number
}

func parseListing(text string) listing {
	l := listing{isJoined: strings.Contains(text, "srsxrun=") || strings.Contains(text, "#EXT-X-DISCONTINUITY-SEQUENCE")}

	var next listedSegment
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		tag, value, _ := strings.Cut(line, ":")
		value, _, _ = strings.Cut(value, ",")
		number, _ := strconv.ParseFloat(value, 64)

		switch {
		case tag == "#EXT-X-MEDIA-SEQUENCE":
			l.first = int(number)
		case tag == "#EXT-X-TARGETDURATION":
			l.target = number
		case tag == "#EXT-X-DISCONTINUITY-SEQUENCE":
			next.discontinuity = int(number)
		case tag == "#EXT-X-DISCONTINUITY":
			next.discontinuity++
		case tag == "#EXTINF":
			next.seconds = number
		case line != "" && line[0] != '#':
			next.uri = line
			l.segments = append(l.segments, next)
		}
	}

	return l
}

// NewestDiscontinuity returns the discontinuity sequence number of a playlist's last segment, which must exist.
func NewestDiscontinuity(playlist string) int {
	segments := parseListing(playlist).segments
	return segments[len(segments)-1].discontinuity
}

func (l *listing) end() int { return l.first + len(l.segments) }

func (l *listing) seconds() (sum float64) {
	for _, s := range l.segments {
		sum += s.seconds
	}

	return sum
}

// Add takes the next version.
func (p *Playlists) Add(text string) {
	p.mu.Lock()
	defer p.mu.Unlock()

	now := parseListing(text)
	now.loaded = time.Now()

	if change := p.last.forbiddenChange(&now); change != "" {
		p.changes = append(p.changes, change)
	}

	p.last = now
}

func (l *listing) forbiddenChange(now *listing) string {
	if now.first < l.first || now.end() < l.end() {
		return fmt.Sprintf("the numbers went back from %d-%d to %d-%d", l.first, l.end()-1, now.first, now.end()-1)
	}

	// An origin's own window may be shorter than the RFC allows, but it does not shrink by more than a segment.
	hasShrunk := len(now.segments) < len(l.segments)-1 || now.first >= l.end()
	if len(l.segments) > 0 && hasShrunk && now.seconds() < min(3*now.target, l.seconds()-now.target) {
		return fmt.Sprintf("it shrank from %.1f s to %.1f s, below three target durations", l.seconds(), now.seconds())
	}

	hasNewLinks := now.loaded.Truncate(linkStep).After(l.loaded.Add(-cacheLag))

	for number := now.first; number < l.end(); number++ {
		was := l.segments[number-l.first]
		is := now.segments[number-now.first]
		if !now.isJoined {
			is.discontinuity = was.discontinuity
		}
		if hasNewLinks {
			is.uri, _, _ = strings.Cut(is.uri, "?")
			was.uri, _, _ = strings.Cut(was.uri, "?")
		}

		if is != was {
			return fmt.Sprintf("segment %d was %+v and is %+v", number, was, is)
		}
	}

	return ""
}

// NoteMissing records that a listed segment could not be fetched.
func (p *Playlists) NoteMissing(number int, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.missing == nil {
		p.missing = make(map[int]string)
	}

	p.missing[number] = fmt.Sprintf("listed segment %d: %v", number, err)
}

// Changes describes the changes that the RFC forbids.
func (p *Playlists) Changes() []string {
	p.mu.Lock()
	defer p.mu.Unlock()

	return slices.Clone(p.changes)
}

// Missing describes the listed segments that could not be fetched.
func (p *Playlists) Missing() []string {
	p.mu.Lock()
	defer p.mu.Unlock()

	return slices.Sorted(maps.Values(p.missing))
}
