//go:build linux

package chaos

import (
	"cmp"
	"encoding/json"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"srsx/test/kit/peertest"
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
	if s.Soak {
		b.withShortHistories(tb)
	}
	if len(b.replaced) == 0 {
		return ""
	}
	overlay, err := json.Marshal(map[string]any{"Replace": b.replaced})
	if err != nil {
		tb.Fatal(err)
	}
	binary = filepath.Join(b.dir, "srsx")
	overlayFile := b.write(tb, "overlay.json", string(overlay))
	command := exec.CommandContext(tb.Context(), "go", "build", "-ldflags=-w", "-overlay", overlayFile, "-o", binary, "srsx/cmd/srsx")
	command.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := command.CombinedOutput(); err != nil {
		tb.Fatalf("build patched binary: %v: %s", err, out)
	}
	return binary
}

// add puts a file into the overlay.
func (b *build) add(tb testing.TB, path, text string) {
	tb.Helper()
	b.replaced[path] = b.write(tb, url.PathEscape(path), text)
}

// edit replaces the only occurrence of a string in a source file.
func (b *build) edit(tb testing.TB, path, old, replacement string) {
	tb.Helper()
	source, err := os.ReadFile(cmp.Or(b.replaced[path], path))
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

// withShortHistories lets the bounded histories fill within minutes instead of hours or weeks. What still
// grows after that is a leak. Only the bounds change, so a history that ignores its bound grows too.
func (b *build) withShortHistories(tb testing.TB) {
	tb.Helper()

	const brief = "20 * time.Second"
	for _, bound := range []struct{ file, declaration, value string }{
		{"cluster/membership/gossip/timing.go", "leftTTL   =", brief},
		{"cmd/srsx/agent/telemetry/log.go", "const logTailLines =", "200"},
		{"cmd/srsx/reconfig/versions.go", "earlierKept   =", "4"},
		{"lb/replicated/events.go", "journalLength =", "512"},
		{"lb/replicated/events.go", "maxEndings    =", "128"},
		{"lb/replicated/timing.go", "formerTTL =", brief},
		{"lb/replicated/timing.go", "restTime =", brief},
		{"lb/shared/expire.go", "expiryInterval =", "5 * time.Second"},
		{"proxy/channel/control/catalog.go", "keepDeleted =", brief},
		{"proxy/http/hls/continuity/recorder.go", "endInterval =", "5 * time.Second"},
		{"proxy/session/sessions/cuts.go", "maxCuts =", "50"},
		{"proxy/gate/streamkey/tables.go", "keepEnded =", "5 * time.Second"},
		{"proxy/gate/streamkey/tables.go", "keepOpened =", brief},
		{"proxy/webrtc/relay/peers.go", "endedTTL =", brief},
	} {
		// The old value becomes a comment.
		b.edit(tb, filepath.Join(peertest.Root(tb), bound.file), bound.declaration, bound.declaration+bound.value+" //")
	}
}
