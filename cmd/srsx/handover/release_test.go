package handover

import (
	"os"
	"path/filepath"
	"testing"
)

func TestNoOtherProgramIsAskedForItsVersion(t *testing.T) {
	wrapper := filepath.Join(t.TempDir(), "wrapper")
	if err := os.WriteFile(wrapper, []byte("#!/bin/sh\necho srsx v0.6.0\n"), 0o700); err != nil {
		t.Fatal(err)
	}

	if got := versionOf(t.Context(), wrapper); got != "" {
		t.Errorf("the version of a script is %q; want none", got)
	}
}
