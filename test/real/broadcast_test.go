//go:build full

package real

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"srsx/test/kit/realorigin"
)

// broadcastLength outlasts the longest show with extras, whose players take their time after each event.
const broadcastLength = 180 * time.Second

// extras is what a broadcaster brings besides one picture and one sound. A ladder and languages have one further
// rendition for each event.
type extras struct {
	ladder     bool // separate streams under a master playlist; MediaMTX serves no such file
	languages  bool // by SRT to MediaMTX, which makes a playlist for each
	dataTrack  bool // KLV, by SRT
	cues       bool // cue points by RTMP, and SCTE-35 by SRT
	longWindow bool // the origins list all segments of the show
	records    bool
}

func (e extras) names() []string {
	has := map[string]bool{
		"a ladder": e.ladder, "languages": e.languages, "a data track": e.dataTrack,
		"cues": e.cues, "a long window": e.longWindow, "recordings": e.records,
	}

	return slices.DeleteFunc(slices.Sorted(maps.Keys(has)), func(name string) bool { return !has[name] })
}

// drawBroadcast returns the peers and events of a seed, with extras and an encoder that can send them.
func drawBroadcast(seed uint64, origin realorigin.Program) show {
	r := rand.New(rand.NewPCG(seed, 5))
	mostly := func() bool { return r.IntN(3) > 0 }

	drawn := draw(seed, origin)
	s := show{origin: origin, deployment: drawn.deployment, edge: drawn.edge, events: drawn.events[:min(len(drawn.events), 2)]}
	s.clip = pick(r, "plain", "b-frames")

	s.encoder = rtmp
	if mostly() && slices.Contains(s.encoders(), srt) {
		s.encoder = srt
	}

	s.ladder = mostly() && !s.is(realorigin.MediaMTX)
	s.languages = mostly() && s.is(realorigin.MediaMTX) && s.encoder == srt
	s.dataTrack = mostly() && s.encoder == srt
	s.cues = mostly()
	s.longWindow = mostly()
	s.records = mostly()

	return s
}

// The players need an idle machine, so these shows run one at a time.
func TestBroadcastSeeds(t *testing.T) {
	origins := origins(t)
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			s := drawBroadcast(seed, origins[seed%uint64(len(origins))])
			run(t, s, fmt.Sprintf("-run TestBroadcastSeeds -seed %d -seeds 1", seed))
		})
	}
}

func TestBroadcastThroughADrain(t *testing.T) {
	t.Parallel()

	for _, origin := range origins(t) {
		s := simple("plain", srt, event{action: drain})
		s.origin = origin
		if !slices.Contains(s.encoders(), srt) {
			continue
		}

		s.extras = extras{dataTrack: true, cues: true, longWindow: true, records: true}
		s.languages = s.is(realorigin.MediaMTX)
		s.ladder = !s.languages
		s.edge = s.ladder
		s.only = slices.DeleteFunc(s.viewers(), func(p protocol) bool { return p != srt && p != hls })

		t.Run(origin.Name, func(t *testing.T) {
			t.Parallel()

			p, _ := run(t, s, "-run "+t.Name())
			p.requireAllPlayed()
		})
	}
}

func TestEveryExtraIsDrawn(t *testing.T) {
	var drawn strings.Builder
	for seed := range uint64(20) {
		for _, origin := range []realorigin.Program{{Kind: realorigin.SRS, Name: "srs-7.0.18"}, {Kind: realorigin.MediaMTX, Name: "mediamtx"}} {
			s := drawBroadcast(seed, origin)
			fmt.Fprintln(&drawn, seed, &s)
		}
	}
	t.Log(&drawn)

	for _, name := range (extras{true, true, true, true, true, true}).names() {
		if !strings.Contains(drawn.String(), name) {
			t.Errorf("no seed has %s", name)
		}
	}
}

// withExtras returns an origin's configuration with the settings that the extras need.
func (s *show) withExtras(t *testing.T, config string) string {
	change := func(isWanted bool, from, to string) {
		if !isWanted {
			return
		}
		if !strings.Contains(config, from) {
			t.Fatalf("the configuration of %s no longer has %q", s.origin.Name, from)
		}

		config = strings.Replace(config, from, to, 1)
	}

	switch s.origin.Kind {
	case realorigin.SRS:
		change(s.ladder, "./objs/nginx/html;", "{html};")
		change(s.ladder, "hls {", "hls { hls_path {html};")
		change(s.ladder && s.origin.IsAtLeast("5.0"), "hls {", "hls { hls_ctx off;")                   // else each rendition is a master playlist
		change(s.ladder && !slices.Contains(s.viewers(), webRTC), "rtmp_to_rtc on", "rtmp_to_rtc off") // it transcodes each rendition
		change(s.longWindow, "hls_window   30;", "hls_window 3600; hls_dispose 0;")
		change(s.records, "hls {", "dvr { enabled on; dvr_path {dir}/[app]/[stream]-[timestamp].mp4; } hls {")
	case realorigin.MediaMTX:
		change(s.languages, "hlsVariant: mpegts", "hlsVariant: fmp4")
		change(s.longWindow, "hlsVariant:", "hlsSegmentCount: 1800\nhlsVariant:")
		change(s.has(outage) && !s.longWindow, "hlsVariant:", "hlsSegmentCount: 15\nhlsVariant:") // as promises.md advises
		change(s.records, "pathDefaults: {", "pathDefaults: {record: true, recordPath: '{dir}/%path-%s-%f', ")
	case realorigin.Nginx:
		change(s.longWindow, "hls on;", "hls on; hls_playlist_length 1h;")
		change(s.records, "hls on;", "hls on; record all; record_unique on; record_path {dir}/live;")
	}

	return config
}

// isOnlyPlanned reports whether no event has cut the encoder or harmed an origin.
func (p *performance) isOnlyPlanned() bool {
	return len(p.encoder.cuts) == 0 && !p.has(killOrigin, hangOrigin, restartOrigin, encoderReturns)
}

// fail notes a broken promise that belongs to no viewer of the table.
func (p *performance) fail(format string, args ...any) {
	p.note("BROKEN PROMISE: "+format, args...)
	p.t.Fail()
}
