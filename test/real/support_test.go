//go:build full

package real

import (
	"context"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"srsx/test/kit/clips"
	"srsx/test/kit/judge"
	"srsx/test/kit/realorigin"
	"srsx/test/kit/waittest"
)

// originsPage has the only copy of the table of what works with which origin.
const originsPage = "../../docs/reference/origins.md"

// support is a cell of that table.
type support string

const (
	everywhere support = "yes"
	onlyAtEdge support = "at an edge"
	nowhere    support = "no"
)

// features has the check of each row.
func features() map[string]func(*site, *testing.T, support) {
	return map[string]func(*site, *testing.T, support){
		"registers itself":           (*site).registers,
		"its own streams are found":  (*site).findsStreams,
		"RTMP":                       carries("plain", rtmp, rtmp),
		"HEVC by RTMP":               carries("hevc", rtmp, rtmp),
		"HTTP-FLV":                   carries("plain", rtmp, flv),
		"HTTP-TS":                    carries("plain", rtmp, ts),
		"HLS":                        carries("plain", rtmp, hls),
		"SRT":                        carries("plain", srt, srt),
		"SRT in, RTMP out":           carries("plain", srt, rtmp),
		"WHIP and WHEP":              carries("plain", webRTC, webRTC),
		"a path of one part":         (*site).takesOnePart,
		"`cam.1` and `cam.2` differ": (*site).tellsDotsApart,
	}
}

// readSupport returns the table's cells, by column and row.
func readSupport(t *testing.T) map[string]map[string]support {
	page, err := os.ReadFile(originsPage)
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(page), "\n| feature | ")
	table, _, _ = strings.Cut(table, "\n\n")
	lines := strings.Split(table, "\n")
	cellsOf := func(line string) []string { return strings.Split(strings.Trim(line, "| "), " | ") }
	columns := make(map[string]map[string]support)
	for i, name := range cellsOf(lines[0]) {
		columns[name] = make(map[string]support)
		for _, line := range lines[2:] {
			cells := cellsOf(line)
			columns[name][cells[0]] = support(cells[i+1])
		}
	}
	return columns
}

// columnOf returns the column for a program: the last one whose version is not later than its own.
func columnOf(p realorigin.Program) string {
	switch {
	case p.Kind == realorigin.MediaMTX:
		return "MediaMTX"
	case p.Kind == realorigin.Nginx:
		return "nginx-rtmp"
	case p.IsAtLeast("8.0.83"):
		return "SRS 8.0.99"
	case p.IsAtLeast("7.0.150", "8.0.2"):
		return "SRS 7.0.225"
	case p.IsAtLeast("7.0.109"):
		return "SRS 7.0.128"
	case p.IsAtLeast("7.0.0"):
		return "SRS 7.0.18"
	default:
		return "SRS " + strings.TrimPrefix(p.Name, "srs-")[:len("4.0")]
	}
}

func TestEveryCellOfTheTableIsChecked(t *testing.T) {
	for name, column := range readSupport(t) {
		if len(column) != len(features()) {
			t.Errorf("%s has %d rows; want one for each of the %d checks", name, len(column), len(features()))
		}
		for row, cell := range column {
			if features()[row] == nil || !slices.Contains([]support{everywhere, onlyAtEdge, nowhere}, cell) {
				t.Errorf("%s: no check for %q: %q", name, row, cell)
			}
		}
	}
}

func TestTableOfOrigins(t *testing.T) {
	t.Parallel()
	table := readSupport(t)
	for _, origin := range origins(t) {
		t.Run(origin.Name, func(t *testing.T) {
			t.Parallel()
			column := table[columnOf(origin)]
			if column == nil {
				t.Fatalf("%s has no column %s", originsPage, columnOf(origin))
			}
			s := newSite(t, origin)
			s.requireDetection(t)
			for row, cell := range column {
				t.Run(row, func(t *testing.T) {
					t.Parallel()
					features()[row](s, t, cell)
				})
			}
		})
	}
}

// carries checks that an encoder at the proxy reaches viewers at every peer.
func carries(clipName string, publishBy, playBy protocol) func(*site, *testing.T, support) {
	return func(s *site, t *testing.T, want support) {
		path := strings.ToLower("live/" + clipName + string(publishBy) + string(playBy))
		kind := clips.Named(clipName)
		kind.Opus = publishBy == webRTC
		clip := publish(t, s.at(s.proxy, path), publishBy, kind)
		s.requirePlays(t, path, playBy, clip, want)
	}
}

func (s *site) registers(t *testing.T, want support) {
	if static := s.viewOfOrigin(t, s.proxy).Static; static != (want == nowhere) {
		t.Errorf("the origin is static: %t; the table says that it registers itself: %s", static, want)
	}
}

func (s *site) findsStreams(t *testing.T, want support) {
	const path = "live/own"
	direct := server{Ports: s.origin.Ports, name: "origin", kind: s.origin.Kind, path: path}
	clip := publish(t, direct, rtmp, clips.Plain())
	isFound := func() bool {
		_, answer := s.proxy.Call(t, "GET", "/api/v1/placements?prefix=live/own", nil)
		return strings.Contains(answer, `"source":"origin"`)
	}
	if want == everywhere {
		waittest.Eventually(t, "the stream is found", isFound)
		return
	}
	if len(record(t.Context(), direct, rtmp, clip, patience).Bytes()) == 0 || isFound() {
		t.Error("want a stream that plays at the origin, and is not found")
	}
}

func (s *site) takesOnePart(t *testing.T, want support) {
	clip := publish(t, s.at(s.edge, "one"), rtmp, clips.Plain())
	s.requirePlays(t, "one", rtmp, clip, want)
	if s.origin.Kind != realorigin.MediaMTX {
		return
	}
	for _, by := range []protocol{hls, srt, webRTC} {
		t.Run(string(by), func(t *testing.T) {
			t.Parallel()
			s.requirePlays(t, "one", by, clip, want)
		})
	}
}

func (s *site) tellsDotsApart(t *testing.T, want support) {
	first := publish(t, s.at(s.proxy, "live/cam.1"), rtmp, clips.Plain())
	s.requirePlays(t, "live/cam.1", rtmp, first, everywhere)
	second := publish(t, s.at(s.proxy, "live/cam.2"), rtmp, clips.Named("b-frames"))
	s.requirePlays(t, "live/cam.2", rtmp, second, want)
}

// publish sends a clip until the test ends.
func publish(t *testing.T, to server, by protocol, kind clips.Kind) *clips.Clip {
	e := &encoder{servers: []server{to}, protocol: by, clip: clips.Make(t, kind, clipLength)}
	var running sync.WaitGroup
	running.Go(func() { e.run(t.Context()) })
	t.Cleanup(running.Wait)
	return e.clip
}

const (
	patience     = 25 * time.Second // for media that must come
	doubt        = 7 * time.Second  // for media that must not
	recordedTime = 6 * time.Second  // a viewer may wait for a key frame
)

// requirePlays plays a stream at each peer, and fails unless the result is that of the table.
func (s *site) requirePlays(t *testing.T, path string, by protocol, clip *clips.Clip, want support) {
	t.Helper()
	peers := map[string]server{"a proxy": s.at(s.proxy, path), "an edge": s.at(s.edge, path), "-role both": s.at(s.both, path)}
	mustPlay := func(place string) bool { return want == everywhere || (want == onlyAtEdge && place != "a proxy") }
	var mu sync.Mutex
	var viewers sync.WaitGroup
	recordings := make(map[string]*judge.Recording)
	for place, from := range peers {
		wait := doubt
		if mustPlay(place) {
			wait = patience
		}
		viewers.Go(func() {
			recording := record(t.Context(), from, by, clip, wait)
			mu.Lock()
			defer mu.Unlock()
			recordings[place] = recording
		})
	}
	viewers.Wait()
	decoder := judgeOf(t, clip)
	for place, recording := range recordings {
		report := decoder.Watch(t, recording)
		if plays := report.Picture.Played >= time.Second; plays != mustPlay(place) {
			t.Errorf("%s by %s at %s: plays is %t (%s); the table says %q", path, by, place, plays, report, want)
		}
	}
}

// record returns the first connection that brings media for some seconds, or else the last one.
func record(ctx context.Context, from server, by protocol, clip *clips.Clip, wait time.Duration) *judge.Recording {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	v := &viewer{protocol: by, kind: clip.Kind}
	for {
		recording := &judge.Recording{}
		connection, enough := context.WithCancel(ctx)
		go func() {
			for len(recording.Bytes()) == 0 && sleep(connection, reconnectDelay) {
			}
			sleep(connection, recordedTime)
			enough()
		}()
		_ = v.play(connection, from, recording) // the judge tells what came
		isComplete := connection.Err() != nil
		enough()
		if isComplete || !sleep(ctx, reconnectDelay) {
			return recording
		}
	}
}
