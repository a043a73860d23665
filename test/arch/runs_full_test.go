//go:build full

package arch

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// runTool runs a script of test/tools with an imitated go, which prints its arguments. That fails if they contain
// failsAt. The script runs in a repository of its own, so that it leaves nothing in the checkout.
func runTool(t *testing.T, failsAt string, env []string, command ...string) (output string, hasPassed bool) {
	t.Helper()

	dir := t.TempDir()
	if err := os.CopyFS(filepath.Join(dir, "test", "tools"), os.DirFS(filepath.Join(checkout, "test", "tools"))); err != nil {
		t.Fatal(err)
	}

	imitation := "#!/bin/bash\necho \"go $*\"\nsleep 0.05\n[[ $* != *" + failsAt + "* ]]\n"
	if err := os.WriteFile(filepath.Join(dir, "go"), []byte(imitation), 0o700); err != nil {
		t.Fatal(err)
	}

	cmd := exec.CommandContext(t.Context(), filepath.Join(dir, "test", "tools", command[0]), command[1:]...)
	cmd.Env = append([]string{"PATH=" + dir + ":" + os.Getenv("PATH")}, env...)
	text, err := cmd.CombinedOutput()

	return string(text), err == nil
}

func TestGateStopsAtAFailureAndResumesThere(t *testing.T) {
	parts := []string{"gate.sh", "origins", "endurance", "platforms"}

	output, hasPassed := runTool(t, "TimeGoesBy", nil, parts...)
	if hasPassed || strings.Contains(output, "gate: platforms") || !strings.Contains(output, "make gate FROM=endurance") {
		t.Errorf("passed: %v; want it to stop in the part endurance, and to say how to go on:\n%s", hasPassed, output)
	}

	output, hasPassed = runTool(t, "test/real", []string{"FROM=endurance"}, parts...)
	if !hasPassed || !strings.Contains(output, "TimeGoesBy") || !strings.Contains(output, "gate: platforms") {
		t.Errorf("passed: %v; want it to run endurance and platforms only:\n%s", hasPassed, output)
	}
}

func TestExploreGoesOnAfterAFindAndListsItsCommand(t *testing.T) {
	output, hasPassed := runTool(t, "'parallel 4 -seed 8'", []string{"FOR=6s", "SEED=8"}, "explore.sh", "spellings")

	_, report, _ := strings.Cut(output, " failed.\n")
	if hasPassed || !strings.Contains(output, "-seed 9\n") || !strings.Contains(report, "test/spelling -tags full") {
		t.Errorf("passed: %v; want it to try the seed 9 too, and to list the seed 8:\n%s", hasPassed, output)
	}
}

func TestNoShowIsInTwoRuns(t *testing.T) {
	lists := regexp.MustCompile(`(?m)^\w*SHOWS\w*='(.*)'$`).FindAllStringSubmatch(readFile(t, filepath.Join(checkout, "test/tools/suites.sh")), -1)

	files, err := filepath.Glob(filepath.Join(checkout, "test/real/*_test.go"))
	if err != nil || len(lists) == 0 {
		t.Fatalf("%d lists, %v", len(lists), err)
	}

	var tests []string
	for _, file := range files {
		tests = append(tests, regexp.MustCompile(`(?m)^func Test\w+`).FindAllString(readFile(t, file), -1)...)
	}

	listedIn := make(map[string]string)
	for _, list := range lists {
		for pattern := range strings.SplitSeq(list[1], "|") {
			before := len(listedIn)

			for _, name := range tests {
				if !regexp.MustCompile(pattern).MatchString(name) {
					continue
				}
				if other, isListed := listedIn[name]; isListed {
					t.Errorf("%s matches both %s and %s", name, other, pattern)
				}
				listedIn[name] = pattern
			}

			if len(listedIn) == before {
				t.Errorf("%s adds no test of test/real", pattern)
			}
		}
	}
}
