//go:build long

package mediafile

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestTheCommandsRepairTheFiles(t *testing.T) {
	flawed := make(map[string][]byte)
	for name, r := range refusals(t) {
		if r.repairs {
			flawed[name] = r.data
		}
	}
	for _, name := range []string{"long-sound.mp4", "trimmed.mp4", "no-key-first.mp4"} {
		flawed[name] = content(t, name)
	}
	for _, name := range []string{"clean.flv", "moov-first.mp4"} {
		whole := content(t, name)
		flawed["cut off "+name] = whole[:len(whole)*3/4]
	}
	for name, data := range flawed {
		t.Run(name, func(t *testing.T) {
			path := write(t, data)
			_, err := openPath(path)
			var message string
			if err != nil {
				message = err.Error()
			} else {
				message = open(t, path).Warnings()[0]
			}
			_, command, _ := strings.Cut(message, "run: ")
			cmd := exec.CommandContext(t.Context(), "sh", "-c", command)
			cmd.Dir = t.TempDir()
			output, err := cmd.CombinedOutput()
			if err != nil {
				t.Fatalf("%s: %v: %s", command, err, output)
			}
			if warnings := open(t, filepath.Join(cmd.Dir, "fixed.mp4")).Warnings(); len(warnings) > 0 {
				t.Errorf("after %s: %q", command, warnings)
			}
		})
	}
}
