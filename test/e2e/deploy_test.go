//go:build full && linux

package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"srsx/test/kit/peertest"
)

// The systemd unit is valid and has a low exposure score.
func TestUnitIsHardened(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile(filepath.Join(peertest.Root(t), "docs", "deploy", "srsx.service"))
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(text), "\nReadWritePaths=-/srv/srsx-acme\n") {
		t.Error("the documented folder for a shared -acme-dir is read-only")
	}

	if !strings.Contains(string(text), "\nStartLimitIntervalSec=0\n") || !strings.Contains(string(text), "\nAfter=keepalived.service\n") {
		t.Error("the unit must never give up, and must stop before keepalived")
	}

	unit := filepath.Join(t.TempDir(), "srsx.service")
	installed := strings.ReplaceAll(string(text), "/usr/bin/srsx", toolPath(t, "true")) // srsx is not installed here
	err = os.WriteFile(unit, []byte(installed), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	analyze := toolPath(t, "systemd-analyze")
	out, err := exec.CommandContext(t.Context(), analyze, "verify", "--man=no", unit).CombinedOutput()
	if err != nil || len(out) > 0 {
		t.Errorf("systemd-analyze verify: %v\n%s", err, out)
	}
	// The score runs from 0 (locked down) to 10. The threshold is in tenths.
	out, err = exec.CommandContext(t.Context(), analyze, "security", "--offline=true", "--threshold=15", "--no-pager", unit).CombinedOutput()
	if err != nil {
		t.Errorf("systemd-analyze security: %v\n%s", err, out)
	}
}

// inCheckout runs a shell command at the repository root, without a timeout.
func inCheckout(t *testing.T, line string) {
	t.Helper()
	run := exec.CommandContext(t.Context(), "sh", "-c", line)
	run.Dir = peertest.Root(t)
	if out, err := run.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", line, err, out)
	}
}
