package arch

import (
	"path/filepath"
	"regexp"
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

func TestHelpListsEachTargetOnce(t *testing.T) {
	makefile := readFile(t, filepath.Join(checkout, "Makefile"))

	find := func(pattern string) (targets []string) {
		for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(makefile, -1) {
			targets = append(targets, strings.Fields(match[1])...)
		}
		slices.Sort(targets)

		return targets
	}

	described := find(`(?m)^([a-z0-9-]+):.*## `)
	listed := find(`\$\(call group,.*,(.*)\)`)
	if len(listed) == 0 || !slices.Equal(described, listed) {
		t.Errorf("the groups of make help have\n%v\nbut the targets with a ## comment are\n%v", listed, described)
	}
}
