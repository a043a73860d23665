package arch

import (
	"slices"
	"strings"
	"testing"
)

func TestHelpersAreInTheKit(t *testing.T) {
	suites := []string{"arch", "bench", "chaos", "deploy", "e2e", "mutation", "real", "simulation", "spelling"}

	for _, f := range sources(t) {
		if !within(f.dir, "test") || within(f.dir, "test/kit") || within(f.dir, "test/tools") {
			continue
		}

		if !slices.Contains(suites, strings.TrimPrefix(f.dir, "test/")) {
			t.Errorf("%s is in no suite: move a helper to test/kit, or list a new suite here and in test/README.md", f.name)
		}
	}
}
