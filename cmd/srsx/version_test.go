package main

import (
	"runtime/debug"
	"strings"
	"testing"
)

func TestVersionNamesTheCommit(t *testing.T) {
	t.Parallel()

	commit := debug.BuildSetting{Key: "vcs.revision", Value: "1a2b3c4d5e6f1a2b3c4d5e6f1a2b3c4d5e6f1a2b"}
	for want, settings := range map[string][]debug.BuildSetting{
		"":                nil,
		"+1a2b3c4d":       {commit, {Key: "vcs.modified", Value: "false"}},
		"+1a2b3c4d.dirty": {commit, {Key: "vcs.modified", Value: "true"}},
	} {
		got := commitSuffix(settings)
		if got != want {
			t.Errorf("commitSuffix(%v) = %q; want %q", settings, got, want)
		}
	}
}

func TestChangelogBeginsWithThisRelease(t *testing.T) {
	t.Parallel()

	_, sections, _ := strings.Cut(readDoc(t, "changelog.md"), "\n## ")
	newest, _, _ := strings.Cut(sections, "\n")
	number, _, _ := strings.Cut(buildVersion(), "+")
	if number != "v"+newest {
		t.Errorf("the changelog begins with %q; this build is %q", newest, number)
	}
}
