//go:build full

package real

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"srsx/test/kit/judge"
	"srsx/test/kit/realorigin"
)

// knownFailure is a broken promise that waits for its fix.
type knownFailure struct {
	id   string
	name string // its line in docs/reference/promises.md
	// The example must show it with this kind or version of origin.
	origin  string
	example show
	// covers must be as narrow as the cause allows, because it hides every other fault that it matches.
	covers func(*show, fault) bool
	// sign is set for a failure of the origin. In the example, a viewer of the origin alone must show it too.
	sign func(judge.Report) bool
}

// simple returns a show at one peer.
func simple(clip string, encoder protocol, events ...event) show {
	return show{deployment: onePeer, clip: clip, encoder: encoder, events: events}
}

func knownFailures() []knownFailure {
	farSRS := far(originsLine, line{roundTrip: 100 * time.Millisecond}, 15, rtmp, flv)
	farSRS.edge = true

	lossyWebRTC := far(encodersLine, line{roundTrip: 20 * time.Millisecond, loss: maxLoss}, 2, webRTC, rtmp)

	// An early viewer keeps the first origin from forgetting the stream.
	slowHandshake := far(originsLine, line{roundTrip: 300 * time.Millisecond}, 0, webRTC, rtmp, event{action: move})
	slowHandshake.terminates = true
	slowHandshake.early = []protocol{rtmp}

	return []knownFailure{{
		id: "far-srs", origin: "srs", example: farSRS,
		name: "An edge pulls HTTP-FLV by RTMP, so its FLV viewers also fall behind if SRS is too far from the proxy for RTMP.",
		covers: func(s *show, f fault) bool {
			const mbitInFlight = 0.6 // that SRS allows an RTMP player
			isTooFar := float64(s.mbit)*s.lines[originsLine].roundTrip.Seconds() > mbitInFlight
			return s.is(realorigin.SRS) && f.protocol == flv && f.place == atEdge && isTooFar && slices.Contains([]measure{behind, lost, still}, f.measure)
		},
	}, {
		id: "lossy-webrtc", origin: "srs", example: lossyWebRTC, sign: lacksPictures,
		name: "With a relayed WebRTC encoder on a line with loss, SRS and MediaMTX drop pictures or whole GOPs at random, also without srsx.",
		covers: func(s *show, f fault) bool {
			// By chance, the origin alone may have dropped one GOP less.
			isLikeOrigin := f.got-f.limit <= originTolerance*(f.alone+s.gop().Seconds())
			return s.encoder == webRTC && !s.terminates && s.encodersWay().loss > 0 && f.measure == lost && isLikeOrigin
		},
	}, {
		id: "forgotten-whip", origin: "srs-7.0.18", example: slowHandshake,
		name: "SRS before 7.0.127 forgets a stream if its cleanup, which runs every 3 s, falls into the handshake of WHIP. With `-whip-terminate`, each\n" +
			"  change of origins needs such a handshake. The stream then has only WebRTC and its HLS files at that origin, until you move it.",
		covers: func(s *show, f fault) bool { return s.terminates && forgetsDuringHandshake(f.originLog) },
	}}
}

// forgetsDuringHandshake reports whether SRS has cleaned up a stream between a WHIP offer and that session's DTLS.
func forgetsDuringHandshake(log string) bool {
	return logsDuringHandshake(log, "RTC whip publish", "Live: cleanup die source")
}

// forgetsPlayer reports whether SRS has cleaned up a stream that never had an encoder, between a WHEP offer for path
// and that session's DTLS.
func forgetsPlayer(log, path string) bool {
	return logsDuringHandshake(log, "RTC whip play /"+path+",", "RTC: cleanup die source, id=[]")
}

func logsDuringHandshake(log, offerLine, line string) bool {
	for _, offer := range regexp.MustCompile(`\[\w+\] `+regexp.QuoteMeta(offerLine)).FindAllStringIndex(log, -1) {
		session, _, _ := strings.Cut(log[offer[0]:], " ")
		during, _, isDone := strings.Cut(log[offer[1]:], session+" RTC: DTLS handshake done")
		if isDone && strings.Contains(during, line) {
			return true
		}
	}

	return false
}

func lacksPictures(r judge.Report) bool { return r.Picture.Lost+r.Picture.Undecodable > 0 }

// isShown runs the example once.
func (k *knownFailure) isShown(t *testing.T, flags string) bool {
	p, known := run(t, k.example, flags)
	if k.sign == nil {
		return known[k.name]
	}

	isSpared := func(v *viewer) bool { return !slices.ContainsFunc(v.reports, k.sign) }

	return !slices.ContainsFunc(p.allViewers(), isSpared)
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
