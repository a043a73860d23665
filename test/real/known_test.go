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
		id:      "hls-after-early-flv",
		name:    "SRS 7.0.18: HLS does not start if an HTTP-FLV viewer comes before the encoder.",
		origin:  "srs-7.0.18",
		example: show{deployment: onePeer, clip: "plain", encoder: rtmp, early: []protocol{flv}},
		covers: func(s *show, f fault) bool {
			return s.origin.Name == "srs-7.0.18" && slices.Contains(s.early, flv) && f.by(hls)
		},
		alsoAlone: true,
	}, {
		id:      "hls-after-crash",
		name:    "SRS 7.0.18: HLS does not return after a crash if the stream has an HTTP-FLV viewer.",
		origin:  "srs-7.0.18",
		example: simple("plain", srt, event{action: killOrigin}),
		covers: func(s *show, f fault) bool {
			return s.origin.Name == "srs-7.0.18" && (s.crashes() || f.losesEncoder()) && f.by(hls) && f.in(pause, cuts)
		},
	}, {
		id:      "identical-key-frames",
		name:    "A move of a slide or a loop can lose a GOP.",
		origin:  "srs",
		example: simple("loop", rtmp, event{action: move}, event{after: 7 * time.Second, action: move}),
		covers: func(s *show, f fault) bool {
			return (s.clip == "slide" || s.clip == "loop") && s.moves() && f.in(lost, repeated, pause, drift)
		},
	}, {
		id:      "no-marked-key-frames",
		name:    "SRS: with an SRT encoder and an open GOP or intra refresh, a change of origins stops the picture for 10 s, and for good in HLS.",
		origin:  "srs",
		example: simple("open-gop", srt, event{action: move}),
		covers: func(s *show, f fault) bool {
			noIDR := s.clip == "open-gop" || s.clip == "intra-refresh"
			changes := s.moves() || s.crashes() || f.losesEncoder()
			return s.is(realorigin.SRS) && s.encoder == srt && noIDR && changes && !f.by(srt) && !f.in(cuts)
		},
	}, {
		id:      "encoders-peer-stops",
		name:    "A graceful stop of the encoder's peer cuts viewers at other peers.",
		origin:  "srs",
		example: show{deployment: raft, clip: "plain", encoder: rtmp, events: []event{{action: stopPeer, peer: encodersPeer}}},
		covers:  func(s *show, f fault) bool { return s.has(stopPeer) && f.losesEncoder() && f.in(cuts) },
	}, {
		id:      "webrtc-encoder-crash",
		name:    "With a WebRTC encoder, a crash of the origin at times cuts the viewers of other protocols.",
		origin:  "srs",
		example: simple("plain", webRTC, slices.Repeat([]event{{after: 8 * time.Second, action: killOrigin}}, 3)...),
		covers:  func(s *show, f fault) bool { return s.encoder == webRTC && s.crashes() && f.in(cuts) },
	}, {
		id:      "only-origin-hangs",
		name:    "Clients are cut when the only origin hangs, although they would survive without srsx.",
		origin:  "nginx",
		example: show{deployment: onePeer, oneOrigin: true, clip: "plain", encoder: rtmp, events: []event{{action: hangOrigin}}},
		covers:  func(s *show, _ fault) bool { return s.oneOrigin && s.has(hangOrigin) },
	}, {
		id:      "mediamtx-cuts",
		name:    "MediaMTX: a crash, or an encoder that returns, cuts RTMP, SRT and HLS viewers.",
		origin:  "mediamtx",
		example: simple("plain", rtmp, event{action: killOrigin}),
		covers: func(s *show, f fault) bool {
			return s.is(realorigin.MediaMTX) && (s.crashes() || f.losesEncoder()) && f.by(rtmp, srt, hls) && f.in(cuts)
		},
	}, {
		id:      "mediamtx-move",
		name:    "MediaMTX: a move loses a second, and two segments of HLS.",
		origin:  "mediamtx",
		example: simple("plain", rtmp, event{action: move}),
		covers:  func(s *show, f fault) bool { return s.is(realorigin.MediaMTX) && s.moves() && f.in(lost, pause) },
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
