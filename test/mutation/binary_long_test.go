//go:build long && linux

package mutation

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"srsx/test/chaos"
	"srsx/test/kit/peertest"
)

func TestMain(m *testing.M) { peertest.Main(m) }

func TestChaosDetectsMutation(t *testing.T) {
	binary := filepath.Join(t.TempDir(), "srsx")
	build := exec.CommandContext(t.Context(), "go", "build", "-overlay", mutations()[released].overlay(t), "-o", binary, "srsx/cmd/srsx")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build: %v\n%s", err, out)
	}
	r := chaos.Run(t, chaos.Config{Binary: binary, Nemesis: chaos.PauseLeader()})
	if found := strings.Join(r.Violations, "\n"); !strings.Contains(found, "no placement remains after all clients have left") {
		t.Errorf("violations = %q; want one about leaked placements", found)
	}
}
