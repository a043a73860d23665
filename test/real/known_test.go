//go:build full

package real

import (
	"os"
	"slices"
	"strings"
	"testing"

	"srsx/test/judge"
	"srsx/test/realorigin"
)

// knownFailure is a broken promise that waits for its fix.
type knownFailure struct {
	id   string
	name string // its line in docs/reference/promises.md
	// The example must show it with this kind or version of origin. Empty: no show brings it about at will.
	origin  string
	example show
	// covers must be as narrow as the cause allows, because it hides every other fault that it matches.
	covers func(*show, fault) bool
}

// simple returns a show at one peer.
func simple(clip string, encoder protocol, events ...event) show {
	return show{deployment: onePeer, clip: clip, encoder: encoder, events: events}
}

func knownFailures() []knownFailure {
	farSRS := far(originsLine, line{roundTrip: maxRoundTrip}, 6, rtmp, flv)
	farSRS.edge = true

	return []knownFailure{{
		id: "far-srs", origin: "srs", example: farSRS,
		name: "An edge pulls HTTP-FLV by RTMP, so its FLV viewers also fall behind if SRS is too far from the proxy for RTMP.",
		covers: func(s *show, f fault) bool {
			const mbitInFlight = 0.6 // that SRS allows an RTMP player
			isTooFar := float64(s.mbit)*s.lines[originsLine].roundTrip.Seconds() > mbitInFlight
			return s.is(realorigin.SRS) && f.protocol == flv && f.place == atEdge && isTooFar && slices.Contains([]measure{behind, lost, still}, f.measure)
		},
	}, {
		name: "With a WebRTC encoder on a line with loss, SRS and MediaMTX drop whole GOPs at random, also without srsx.",
		covers: func(s *show, f fault) bool {
			return s.encoder == webRTC && s.encodersWay().loss > 0 && f.measure == lost
		},
	}, {
		name: "SRS at times leaves a track out of the FLV header for a viewer that comes with the encoder, also without srsx.",
		covers: func(s *show, f fault) bool {
			return s.is(realorigin.SRS) && f.protocol == flv && f.place == atProxy && f.measure == pause && s.kind().HasPicture() &&
				slices.ContainsFunc(f.reports, lacksTrack)
		},
	}}
}

// lacksTrack reports whether an FLV connection has brought only picture, or only sound.
func lacksTrack(r judge.Report) bool {
	return (r.Picture.Played == 0) != (r.Sound.Played == 0)
}

// knownFailuresOf returns the names of the entries that cover a fault.
func knownFailuresOf(s *show, f fault) (names []string) {
	for _, k := range knownFailures() {
		if k.covers(s, f) && !f.ofOrigin {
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
