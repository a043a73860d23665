//go:build linux

package chaos

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"srsx/test/peertest"
)

// build is a srsx for one test, of sources some of which are replaced.
type build struct {
	dir      string
	replaced map[string]string // files by what they are for the compiler
}

// buildFor builds the srsx that a stage needs; empty: the one that all others have.
func buildFor(tb testing.TB, s Stage) (binary string) {
	tb.Helper()
	b := &build{dir: tb.TempDir(), replaced: make(map[string]string)}
	if s.Clocks {
		b.withClock(tb)
	}
	if s.ShortLogs {
		b.withShortLogs(tb)
	}
	if len(b.replaced) == 0 {
		return ""
	}
	overlay, err := json.Marshal(map[string]any{"Replace": b.replaced})
	if err != nil {
		tb.Fatal(err)
	}
	binary = filepath.Join(b.dir, "srsx")
	command := exec.CommandContext(tb.Context(), "go", "build", "-overlay", b.write(tb, "overlay.json", string(overlay)), "-o", binary, "srsx/cmd/srsx")
	command.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := command.CombinedOutput(); err != nil {
		tb.Fatalf("build for the stage: %v: %s", err, out)
	}
	return binary
}

// add puts a file that does not exist among the sources.
func (b *build) add(tb testing.TB, path, text string) {
	tb.Helper()
	b.replaced[path] = b.write(tb, filepath.Base(path), text)
}

// edit has one place of a source file read otherwise.
func (b *build) edit(tb testing.TB, path, is, becomes string) {
	tb.Helper()
	source, err := os.ReadFile(path)
	if err != nil {
		tb.Fatal(err)
	}
	if strings.Count(string(source), is) != 1 {
		tb.Fatalf("%s is written in another way than this test knows: it has no %q", path, is)
	}
	b.add(tb, path, strings.Replace(string(source), is, becomes, 1))
}

func (b *build) write(tb testing.TB, name, text string) (path string) {
	tb.Helper()
	path = filepath.Join(b.dir, name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		tb.Fatal(err)
	}
	return path
}

// withShortLogs has a peer do after some hundred entries of the log what it does
// otherwise after thousands, which take minutes on a busy machine.
func (b *build) withShortLogs(tb testing.TB) {
	tb.Helper()
	source := filepath.Join(peertest.Root(tb), "cluster")
	b.edit(tb, filepath.Join(source, "config.go"), "defaultSnapshotEntries = 8192", "defaultSnapshotEntries = 256")
}
