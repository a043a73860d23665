//go:build linux

package chaos

import "testing"

// A patch that no longer applies would otherwise show only in the long run.
func TestPatchesApplyToTheSource(t *testing.T) {
	t.Parallel()
	b := &build{dir: t.TempDir(), replaced: make(map[string]string)}
	b.withClock(t)     // fails the test unless its text occurs once
	b.withShortLogs(t) // the same
	b.withShortHistories(t)
}
