//go:build long

package mutation

import (
	"os/exec"
	"strings"
	"testing"
)

func TestMutationsAreDetected(t *testing.T) {
	for name, m := range mutations() {
		t.Run(name, func(t *testing.T) {
			args := append([]string{"test", "-tags", "full", "-vet=off", "-overlay", m.overlay(t)}, m.test...)
			out, err := exec.CommandContext(t.Context(), "go", args...).CombinedOutput()
			if err == nil || !strings.Contains(string(out), m.failure) {
				t.Errorf("go %s = %v; want it to fail and say %q:\n%s", strings.Join(args, " "), err, m.failure, out)
			}
		})
	}
}
