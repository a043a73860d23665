package real

import (
	"os"
	"slices"
	"strings"
	"testing"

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
}

// simple returns a show at one peer.
func simple(clip string, encoder protocol, events ...event) show {
	return show{deployment: onePeer, clip: clip, encoder: encoder, events: events}
}

func (f fault) by(protocols ...protocol) bool { return slices.Contains(protocols, f.protocol) }
func (f fault) in(measures ...measure) bool   { return slices.Contains(measures, f.measure) }

func knownFailures() []knownFailure {
	return []knownFailure{{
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
