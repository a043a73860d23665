//go:build full

package judge_test

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"srsx/test/kit/judge"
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

func TestPitchAcceptsAnEarlyFrameButNotARepeatedTime(t *testing.T) {
	t.Parallel()

	for earlyMS, isFault := range map[int]bool{30: false, 40: true} { // frames are 40 ms apart
		file := filepath.Join(t.TempDir(), "clip.flv")
		args := fmt.Sprintf(`-v error -f lavfi -i testsrc=s=64x64:r=25:d=3 -f lavfi -i sine=d=3 -c:v libx264 -bf 0 -c:a aac
			-bsf:v setts=ts=TS-eq(N\,60)*%d/1000/TB -enc_time_base:v 1:1000`, earlyMS)

		output, err := exec.CommandContext(t.Context(), "ffmpeg", append(strings.Fields(args), file)...).CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %s", err, output)
		}

		if _, complaints := judge.Pitch(t, file); (complaints != "") != isFault {
			t.Errorf("a frame is %d ms early: complaints %q; want some: %t", earlyMS, complaints, isFault)
		}
	}
}
