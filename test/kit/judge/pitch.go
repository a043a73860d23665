package judge

import (
	"encoding/binary"
	"os/exec"
	"slices"
	"strconv"
	"testing"
)

// Pitch decodes a recording of one tone, and returns the frequency of its last second in Hz. That is 0
// for silence, and without sound. complaints has the decoder's errors, also those about pictures.
func Pitch(tb testing.TB, file string) (hertz int, complaints string) {
	tb.Helper()
	const (
		rate      = 48000
		fade      = rate / 10 // samples at the end that do not count
		threshold = 300       // above the noise of a codec
	)

	input := []string{"-nostdin", "-v", "error", "-threads", "1", "-i", file}
	pcm := run(tb, "ffmpeg", input, "-vn -af pan=mono|c0=c0 -ar "+strconv.Itoa(rate)+" -f s16le -")
	end := len(pcm)/2 - fade

	var isUp bool
	for i := max(end-rate, 0); i < end; i++ {
		sample := int16(binary.LittleEndian.Uint16(pcm[2*i:]))
		if sample > threshold && !isUp {
			hertz++
		}
		isUp = sample > threshold || (isUp && sample > -threshold)
	}

	// By default, ffmpeg rounds times to whole frames, and complains when a frame comes early.
	decode := slices.Concat(input, []string{"-enc_time_base:v", "1:1000", "-f", "null", "-"})
	output, err := exec.CommandContext(tb.Context(), "ffmpeg", decode...).CombinedOutput()
	if err != nil {
		return hertz, err.Error() + ": " + string(output)
	}
	return hertz, string(output)
}
