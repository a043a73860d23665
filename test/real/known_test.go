package real

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"srsx/test/realorigin"
)

// knownFailure is a broken promise that waits for its fix.
type knownFailure struct {
	id   string
	name string // its line in docs/promises.md
	// The example must show it with this kind or version of origin.
	origin  string
	example show
	// covers must be as narrow as the cause allows, because it hides every other fault that it matches.
	covers func(*show, fault) bool
	// alsoAlone: the origin alone has this fault too, and srsx is meant to spare its viewers that.
	alsoAlone bool
}

// simple returns a show at one peer.
func simple(clip string, encoder protocol, events ...event) show {
	return show{deployment: onePeer, clip: clip, encoder: encoder, events: events}
}

func (f fault) by(protocols ...protocol) bool { return slices.Contains(protocols, f.protocol) }
func (f fault) in(measures ...measure) bool   { return slices.Contains(measures, f.measure) }

func (s *show) moves() bool { return s.has(drain, move) }

func (s *show) crashes() bool { return s.has(killOrigin, hangOrigin, restartOrigin) }

// losesEncoder reports whether the viewer's encoder had to reconnect.
func (f fault) losesEncoder() bool {
	return slices.Contains(f.rows, encoderRow) || slices.Contains(f.rows, udpEncoderRow)
}

func knownFailures() []knownFailure {
	return []knownFailure{{
		id:      "hls-srt-encoder",
		name:    "With an SRT encoder, a move repeats sound and damages pictures in HLS.",
		origin:  "srs",
		example: simple("plain", srt, event{action: move}),
		covers: func(s *show, f fault) bool {
			return s.encoder == srt && s.moves() && f.by(hls) && f.in(lost, repeated)
		},
	}, {
		id:      "no-marked-key-frames",
		name:    "SRS: with an SRT encoder and an open GOP or intra refresh, a change of origins stops the picture for 10 s, and for good in HLS.",
		origin:  "srs",
		example: simple("open-gop", srt, event{action: move}),
		covers: func(s *show, f fault) bool {
			noIDR := s.clip == "open-gop" || s.clip == "intra-refresh"
			changes := s.moves() || s.crashes() || f.losesEncoder()
			return s.is(realorigin.SRS) && s.encoder == srt && noIDR && changes && f.by(hls) && !f.in(cuts)
		},
	}, {
		id:      "hls-sound-only",
		name:    "A move of a stream without a picture loses or repeats part of an HLS segment.",
		origin:  "nginx",
		example: simple("sound-only", rtmp, event{action: move}),
		covers: func(s *show, f fault) bool {
			return s.clip == "sound-only" && s.moves() && f.by(hls) && f.in(lost, repeated)
		},
	}, {
		id:      "nginx-hls-sound",
		name:    "nginx-rtmp: a move loses up to 0.3 s of sound in HLS.",
		origin:  "nginx",
		example: simple("plain", rtmp, event{action: move}),
		covers: func(s *show, f fault) bool {
			small := f.got <= f.limit+0.3*float64(s.count(drain, move))
			return s.is(realorigin.Nginx) && s.moves() && f.by(hls) && f.in(lost) && small
		},
	}, {
		id:      "hot-restart-playlist",
		name:    "A hot restart during a change of origins answers 404 for the playlist.",
		origin:  "nginx",
		example: simple("plain", rtmp, event{action: killOrigin}, event{after: 500 * time.Millisecond, action: hotRestart, peer: encodersPeer}),
		covers: func(s *show, f fault) bool {
			return s.has(hotRestart) && (s.moves() || s.crashes()) && f.by(hls) && f.in(cuts)
		},
	}, {
		id:      "mediamtx-cuts",
		name:    "MediaMTX: a crash, or an encoder that returns, cuts RTMP, SRT and HLS viewers.",
		origin:  "mediamtx",
		example: simple("plain", rtmp, event{action: killOrigin}),
		covers: func(s *show, f fault) bool {
			return s.is(realorigin.MediaMTX) && (s.crashes() || f.losesEncoder()) && f.by(hls) && f.in(cuts)
		},
	}, {
		id:      "mediamtx-move",
		name:    "MediaMTX: a move loses a second, and two segments of HLS.",
		origin:  "mediamtx",
		example: simple("plain", rtmp, event{action: move}),
		covers: func(s *show, f fault) bool {
			return s.is(realorigin.MediaMTX) && s.moves() && f.by(hls) && f.in(lost, pause)
		},
	}, {
		id:      "mediamtx-timestamps",
		name:    "MediaMTX: at a change of origins, the timestamps of SRT and HLS viewers can go back, and some sound is repeated.",
		origin:  "mediamtx",
		example: simple("plain", srt, event{action: killOrigin}),
		covers: func(s *show, f fault) bool {
			return s.is(realorigin.MediaMTX) && (s.moves() || s.crashes()) && f.by(srt, hls) && f.in(rewinds, repeated)
		},
	}, {
		id:      "mediamtx-hevc-at-edge",
		name:    "MediaMTX: an edge serves no HEVC by RTMP.",
		origin:  "mediamtx",
		example: show{deployment: onePeer, edge: true, clip: "hevc", encoder: rtmp},
		covers: func(s *show, f fault) bool {
			return s.is(realorigin.MediaMTX) && s.kind().HEVC && f.place == atEdge && f.by(rtmp) && f.in(noMedia)
		},
	}}
}

// knownFailuresOf returns the names of the entries that cover a fault.
func knownFailuresOf(s *show, f fault) (names []string) {
	for _, k := range knownFailures() {
		if k.covers(s, f) && (k.alsoAlone || !f.ofOrigin) {
			names = append(names, k.name)
		}
	}
	return names
}

func TestDocsListTheSameFailures(t *testing.T) {
	page, err := os.ReadFile(promisesPage)
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "## Known failures")
	section, _, _ = strings.Cut(section, "\n## ")
	_, listed, _ := strings.Cut(section, "\n- ")
	var want []string
	for _, k := range knownFailures() {
		want = append(want, k.name)
	}
	if strings.TrimSpace(listed) != strings.Join(want, "\n- ") {
		t.Errorf("%s must list these known failures:\n- %s", promisesPage, strings.Join(want, "\n- "))
	}
}
