// Package mpd reads which files a DASH manifest lists (ISO/IEC 23009-1, section 5.3.9). It does no I/O.
package mpd

import (
	"bytes"
	"cmp"
	"encoding/xml"
	"fmt"
	"hash/crc32"
	"iter"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	// maxEntries bounds the tags of a manifest, and its series. Each Representation may inherit a whole timeline.
	maxEntries = 50_000
	maxName    = 255 // bytes, as in a file system
)

// IsManifest reports whether a text, or its start, is that of a manifest.
func IsManifest(text []byte) bool { return bytes.Contains(text, []byte("<MPD")) }

// IsLive reports whether a manifest may still grow.
func IsLive(text []byte) bool { return bytes.Contains(text, []byte(`type="dynamic"`)) }

// Manifest is a set of file names, without their folders and queries. Two viewers of one version get equal values,
// also if the origin writes a token into their links.
type Manifest struct {
	// Start is the availabilityStartTime as it is written. An origin sets it for each publication. It may be empty.
	Start string
	// Sum is a checksum of what it lists.
	Sum uint32

	names  []string
	tracks []track
	runs   int // in all their timelines
}

// track is the numbered segments of a Representation. Many may share one timeline, so their series are not stored.
type track struct {
	template

	prefix, suffix string
	isByTime       bool
	start          time.Time
}

// series is consecutive segments of one duration.
type series struct {
	prefix, suffix string // of their names
	first, step    int64  // of the number or time between those
	count          int64  // negative: the clock tells which exist

	start    time.Time // of the first, on the origin's clock; zero in a manifest without a start
	duration time.Duration
}

// level is the root, a Period, an AdaptationSet or a Representation. Each inherits the template of the one above.
type level struct {
	ID          string `xml:"id,attr"`
	Bandwidth   string `xml:"bandwidth,attr"`
	Start       string `xml:"availabilityStartTime,attr"`
	PeriodStart string `xml:"start,attr"`

	BaseURLs []string `xml:"BaseURL"`
	Inits    []file   `xml:"SegmentList>Initialization"`
	Segments []file   `xml:"SegmentList>SegmentURL"`
	Template template `xml:"SegmentTemplate"`

	Periods         []*level `xml:"Period"`
	Sets            []*level `xml:"AdaptationSet"`
	Representations []*level `xml:"Representation"`
}

type file struct {
	Source string `xml:"sourceURL,attr"`
	Media  string `xml:"media,attr"`
}

type template struct {
	Init        string `xml:"initialization,attr"`
	Media       string `xml:"media,attr"`
	StartNumber *int64 `xml:"startNumber,attr"`
	Timescale   int64  `xml:"timescale,attr"`
	Duration    int64  `xml:"duration,attr"`
	TimeOffset  int64  `xml:"presentationTimeOffset,attr"`
	Timeline    []run  `xml:"SegmentTimeline>S"`
}

// run is an element S.
type run struct {
	Time     *int64 `xml:"t,attr"`
	Duration int64  `xml:"d,attr"`
	Repeats  int64  `xml:"r,attr"` // negative: without an end
}

// Parse reads a manifest. One that is malformed or has too many tags lists nothing. Further series are left out.
func Parse(text []byte) *Manifest {
	if bytes.Count(text, []byte("<")) > maxEntries {
		return &Manifest{}
	}

	var root level

	err := xml.Unmarshal(text, &root)
	if err != nil {
		return &Manifest{}
	}

	m := &Manifest{Start: root.Start}
	start, _ := time.Parse(time.RFC3339, root.Start)

	for _, period := range root.Periods {
		offset, _ := time.ParseDuration(strings.ToLower(strings.TrimPrefix(period.PeriodStart, "PT")))
		if start.IsZero() {
			offset = 0
		}

		m.addLevel(period, template{}, start.Add(offset))
	}

	sum := crc32.NewIEEE()
	_, _ = fmt.Fprint(sum, m.Start, m.names)
	for s := range m.allSeries() {
		_, _ = fmt.Fprint(sum, s.prefix, s.first, s.count, s.duration)
	}

	m.Sum = sum.Sum32()

	return m
}

func (m *Manifest) addLevel(l *level, above template, start time.Time) {
	own := l.Template.inherit(above)

	for _, uri := range l.BaseURLs {
		m.names = append(m.names, nameOf(uri))
	}
	for _, f := range slices.Concat(l.Inits, l.Segments) {
		m.names = append(m.names, nameOf(cmp.Or(f.Source, f.Media)))
	}

	below := slices.Concat(l.Sets, l.Representations)
	for _, child := range below {
		m.addLevel(child, own, start)
	}

	if len(below) == 0 {
		m.names = append(m.names, l.fill(own.Init))
		m.addTrack(l.fill(own.Media), own, start)
	}
}

// fill returns the name that a template has in a Representation.
func (l *level) fill(name string) string {
	name = strings.ReplaceAll(name, "$Bandwidth$", nameOf(l.Bandwidth))

	return nameOf(strings.ReplaceAll(nameOf(name), "$RepresentationID$", nameOf(l.ID)))
}

func (t template) inherit(above template) template {
	t.Init = cmp.Or(nameOf(t.Init), above.Init)
	t.Media = cmp.Or(nameOf(t.Media), above.Media)
	t.StartNumber = cmp.Or(t.StartNumber, above.StartNumber, new(int64(1)))
	t.Timescale = cmp.Or(t.Timescale, above.Timescale, 1)
	t.Duration = cmp.Or(t.Duration, above.Duration)
	t.TimeOffset = cmp.Or(t.TimeOffset, above.TimeOffset)

	if t.Timeline == nil {
		t.Timeline = above.Timeline
	}

	return t
}

// variable is anchored at both ends, so a match needs no memory for backtracking.
var variable = regexp.MustCompile(`^\$(Number|Time)(?:%0\d+d)?\$((?s).*)$`)

func (m *Manifest) addTrack(name string, t template, start time.Time) {
	at := max(strings.LastIndex(name, "$Number"), strings.LastIndex(name, "$Time"), 0)
	parts := variable.FindStringSubmatch(name[at:])
	if parts == nil {
		m.names = append(m.names, name)
		return
	}

	if t.Timeline == nil {
		t.Timeline = []run{{Time: &t.TimeOffset, Duration: t.Duration, Repeats: -1}}
	}

	t.Timeline = t.Timeline[:min(len(t.Timeline), maxEntries-m.runs)]
	m.runs += len(t.Timeline)
	m.tracks = append(m.tracks, track{template: t, prefix: name[:at], suffix: parts[2], isByTime: parts[1] == "Time", start: start})
}

func (m *Manifest) allSeries() iter.Seq[series] {
	return func(yield func(series) bool) {
		for i := range m.tracks {
			if !m.tracks[i].yieldSeries(yield) {
				return
			}
		}
	}
}

// yieldSeries returns false as soon as yield does.
func (t *track) yieldSeries(yield func(series) bool) bool {
	toDuration := func(ticks int64) time.Duration {
		return time.Duration(float64(ticks) / float64(t.Timescale) * float64(time.Second))
	}

	number := *t.StartNumber
	var at int64

	for _, r := range t.Timeline {
		at = *cmp.Or(r.Time, &at)

		s := series{prefix: t.prefix, suffix: t.suffix, first: number, step: 1, count: r.Repeats + 1, duration: toDuration(r.Duration)}
		if t.isByTime {
			s.first = at
			s.step = max(r.Duration, 1)
		}
		if r.Repeats < 0 {
			s.count = -1
		}
		if !t.start.IsZero() {
			s.start = t.start.Add(toDuration(at - t.TimeOffset))
		}

		if !yield(s) {
			return false
		}

		number += max(s.count, 0)
		at += max(s.count, 0) * r.Duration
	}

	return true
}

// nameOf returns a copy of the file's name in a URI, or "" if that is too long.
func nameOf(uri string) string {
	file, _, _ := strings.Cut(strings.TrimSpace(uri), "?")

	_, name := path.Split(file)
	if len(name) > maxName {
		return ""
	}

	return strings.Clone(name)
}

// GoesByClock reports whether the manifest leaves it to the clock which segments exist. It then need not change.
func (m *Manifest) GoesByClock() bool {
	for s := range m.allSeries() {
		if s.count >= 0 || s.start.IsZero() {
			return false
		}
	}

	return m.runs > 0
}

// Lists reports whether the manifest has a file. A segment that only the clock lists must have begun between since and now.
func (m *Manifest) Lists(name string, since time.Time) bool {
	for s := range m.allSeries() {
		if s.lists(name, since) {
			return true
		}
	}

	return slices.Contains(m.names, name)
}

func (s series) lists(name string, since time.Time) bool {
	rest, hasPrefix := strings.CutPrefix(name, s.prefix)
	digits, hasSuffix := strings.CutSuffix(rest, s.suffix)

	value, err := strconv.ParseInt(digits, 10, 64)
	if err != nil || !hasPrefix || !hasSuffix || value < s.first || (value-s.first)%s.step != 0 {
		return false
	}

	index := (value - s.first) / s.step
	if s.count >= 0 || s.start.IsZero() {
		return index < s.count || s.count < 0
	}

	offset := float64(index) * s.duration.Seconds()

	// A manifest has its start in whole seconds.
	return offset >= since.Truncate(time.Second).Sub(s.start).Seconds() && offset <= time.Since(s.start).Seconds()
}
