package real

import (
	"os"
	"strings"
	"testing"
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

func knownFailures() []knownFailure { return nil }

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
