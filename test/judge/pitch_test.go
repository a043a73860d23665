package judge_test

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"srsx/test/judge"
)

func TestPitchHearsAHeaderWithTheWrongRate(t *testing.T) {
	t.Parallel()
	const at44, at48 = "\xaf\x00\x12\x08", "\xaf\x00\x11\x88"

	tone, err := exec.CommandContext(t.Context(), "ffmpeg", strings.Fields("-v error -f lavfi -i sine=1000:r=44100:d=2 -c:a aac -f flv -")...).Output()
	if err != nil {
		t.Fatal(err)
	}

	for header, want := range map[string]int{at44: 1000, at48: 1088} {
		file := filepath.Join(t.TempDir(), "tone.flv")
		if err := os.WriteFile(file, bytes.Replace(tone, []byte(at44), []byte(header), 1), 0o600); err != nil {
			t.Fatal(err)
		}

		if got, _ := judge.Pitch(t, file); got < want-2 || got > want+2 {
			t.Errorf("%d Hz; want %d", got, want)
		}
	}
}
