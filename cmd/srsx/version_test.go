package main

import (
	"runtime/debug"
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
