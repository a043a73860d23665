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

// build compiles srsx with an overlay of patched sources.
type build struct {
	dir      string
	replaced map[string]string // source path to its replacement
}

// buildFor builds the binary that s needs. It returns "" if the default binary will do.
func buildFor(tb testing.TB, s Setup) (binary string) {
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
		tb.Fatalf("build patched binary: %v: %s", err, out)
	}
	return binary
}

// add puts a file into the overlay.
func (b *build) add(tb testing.TB, path, text string) {
	tb.Helper()
	b.replaced[path] = b.write(tb, filepath.Base(path), text)
}

// edit replaces the only occurrence of a string in a source file.
func (b *build) edit(tb testing.TB, path, old, replacement string) {
	tb.Helper()
	source, err := os.ReadFile(path)
	if err != nil {
		tb.Fatal(err)
	}
	if strings.Count(string(source), old) != 1 {
		tb.Fatalf("%s must contain %q exactly once", path, old)
	}
	b.add(tb, path, strings.Replace(string(source), old, replacement, 1))
}

func (b *build) write(tb testing.TB, name, text string) (path string) {
	tb.Helper()
	path = filepath.Join(b.dir, name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		tb.Fatal(err)
	}
	return path
}

// withShortLogs lowers the snapshot threshold. The default takes minutes to reach on a busy
// machine.
func (b *build) withShortLogs(tb testing.TB) {
	tb.Helper()
	source := filepath.Join(peertest.Root(tb), "cluster", "node")
	b.edit(tb, filepath.Join(source, "config.go"), "defaultSnapshotEntries = 8192", "defaultSnapshotEntries = 256")
}
