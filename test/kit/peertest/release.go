package peertest

import (
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
)

// LastRelease is the commit of 0.7.0. A rolling upgrade works from this release only.
const LastRelease = "7b0e9835"

// building keeps parallel tests from building the same commit twice.
var building sync.Mutex //nolint:gochecknoglobals // shared by all tests of a process

// BuildCommit builds srsx from a commit in the git history and returns the path of the binary,
// which [Main] removes. It fails the test in a checkout that lacks the commit.
func BuildCommit(tb testing.TB, commit string) string {
	tb.Helper()
	building.Lock()
	defer building.Unlock()
	path := binary + "-" + url.PathEscape(commit)
	if _, err := os.Stat(path); err == nil {
		return path
	}
	source := tb.TempDir()
	archive := filepath.Join(source, "source.tar")
	for _, args := range [][]string{
		{"git", "-C", Root(tb), "archive", "-o", archive, commit},
		{"tar", "-xf", archive, "-C", source},
		{"go", "-C", source, "build", "-buildvcs=false", "-o", path, "./cmd/srsx"},
	} {
		if output, err := exec.CommandContext(tb.Context(), args[0], args[1:]...).CombinedOutput(); err != nil {
			tb.Fatalf("build commit %s (a shallow clone needs git fetch --unshallow): %s: %v\n%s", commit, args[0], err, output)
		}
	}
	return path
}
