//go:build full

package aac

import (
	"bytes"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

func TestSilenceDecodesToZeros(t *testing.T) {
	const frames = 10
	for layout, channels := range map[byte]int{1: 1, 2: 2, 6: 6, 7: 8} {
		config, err := Parse([]byte{0x11, 0x80 | layout<<3})
		if err != nil {
			t.Fatal(err)
		}
		size := byte(7 + len(config.Silence()))
		adts := []byte{0xff, 0xf1, 0x4c | layout>>2, layout << 6, size >> 3, size<<5 | 0x1f, 0xfc}
		cmd := exec.Command("ffmpeg", strings.Fields("-v error -f aac -i - -f s16le -")...)
		cmd.Stdin = bytes.NewReader(bytes.Repeat(slices.Concat(adts, config.Silence()), frames))
		output, err := cmd.CombinedOutput()
		if err != nil || !bytes.Equal(output, make([]byte, frames*1024*channels*2)) {
			t.Errorf("layout %d: %v, %d bytes: %.200q", layout, err, len(output), output)
		}
	}
}
