//go:build full

package real

import (
	"slices"
	"testing"
	"time"

	"srsx/test/kit/realorigin"
)

// hardChanges are changes of origins that seeds rarely draw, by the origin that makes them hard.
func hardChanges() map[string]map[string]show {
	moved := event{action: move}
	killed := event{action: killOrigin}
	later := func(e event) event {
		e.after = 8 * time.Second
		return e
	}
	return map[string]map[string]show{
		"srs-7.0.18": { // it names HLS files after the first request
			"early-flv":      {deployment: onePeer, clip: "plain", encoder: rtmp, early: []protocol{flv}},
			"crash-with-flv": simple("plain", srt, killed),
		},
		"srs": {
			"peer-stops-after-move": { // it forgets the numbers of HLS just after the edge has had the next origin's first segment
				deployment: onePeer, edge: true, clip: "small-slices", encoder: rtmp, early: []protocol{rtmp, hls},
				events: []event{{after: 6600 * time.Millisecond, action: move}, {after: 1700 * time.Millisecond, action: stopPeer, peer: encodersPeer}},
			},
			"loop":           simple("loop", rtmp, moved, later(moved)),
			"slide":          simple("slide", rtmp, moved, later(moved)),
			"small-slices":   {deployment: onePeer, stockH264: true, clip: "small-slices", encoder: rtmp, events: []event{moved, later(killed)}},
			"loop-by-ts":     {deployment: onePeer, edge: true, httpTS: true, clip: "loop", encoder: rtmp, events: []event{moved, later(moved)}},
			"open-gop":       simple("open-gop", srt, moved),
			"srt-long-gop":   simple("long-gop", srt, moved),
			"srt-encoder":    simple("plain", srt, moved),
			"webrtc-encoder": simple("plain", webRTC, later(killed), later(killed)), // a third crash would make it a suspect
			"webrtc-returns": simple("plain", webRTC, event{action: encoderReturns}),
			"both-roles":     {deployment: onePeer, bothRoles: true, clip: "plain", encoder: rtmp, events: []event{moved, later(killed)}},
			"edge":           {deployment: onePeer, edge: true, clip: "plain", encoder: rtmp, events: []event{moved, later(killed)}},
			"peer-stops":     {deployment: raft, clip: "plain", encoder: rtmp, events: []event{{action: stopPeer, peer: encodersPeer}}},
			"only-origin":    {deployment: onePeer, edge: true, oneOrigin: true, clip: "plain", encoder: rtmp, events: []event{{action: hangOrigin}}},
		},
		"nginx": {
			"only-origin": {deployment: onePeer, oneOrigin: true, clip: "plain", encoder: rtmp, events: []event{{action: hangOrigin}}},
			"hot-restart": simple("plain", rtmp, killed, event{after: 500 * time.Millisecond, action: hotRestart, peer: encodersPeer}),
			"sound-only":  simple("sound-only", rtmp, moved),
		},
		"mediamtx": { // it has no GOP cache, and closes a player that comes before the publisher
			"move":            {deployment: onePeer, edge: true, clip: "plain", encoder: rtmp, events: []event{moved}},
			"crash":           {deployment: onePeer, edge: true, clip: "plain", encoder: rtmp, events: []event{killed}},
			"srt-move":        simple("plain", srt, moved),
			"both-roles":      {deployment: onePeer, bothRoles: true, clip: "plain", encoder: srt, events: []event{moved, later(killed)}},
			"long-gop":        simple("long-gop", rtmp, killed),
			"srt-crash":       simple("plain", srt, killed),
			"encoder-returns": simple("plain", rtmp, event{action: encoderReturns}),
			"hot-restart": {
				deployment: onePeer, edge: true, clip: "plain", encoder: rtmp,
				events: []event{{action: encoderReturns}, {after: 300 * time.Millisecond, action: hotRestart, peer: encodersPeer}},
			},
		},
	}
}

func TestHardChanges(t *testing.T) {
	t.Parallel()
	origins := origins(t)
	for kind, shows := range hardChanges() {
		i := slices.IndexFunc(origins, func(p realorigin.Program) bool { return matches(p, kind) })
		if i < 0 {
			continue // the summary names the missing origins
		}
		for name, s := range shows {
			t.Run(kind+"-"+name, func(t *testing.T) {
				t.Parallel()
				s.origin = origins[i]
				run(t, s, "-run "+t.Name())
			})
		}
	}
}
