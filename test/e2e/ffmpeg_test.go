//go:build full

package e2e

import (
	"bytes"
	"context"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"srsx/test/kit/peertest"
)

// playerTimeout bounds one ffmpeg playback. On a busy machine, start-up alone takes many seconds.
const playerTimeout = 3 * time.Minute

// encode publishes the ordinary clip by RTMP.
func encode(t *testing.T, url string) *peertest.Process {
	t.Helper()
	return ordinary.publish(t, "-f", "flv", url)
}

// publish makes ffmpeg send the clip in real time, to an output with its options.
func (c *clip) publish(t *testing.T, output ...string) *peertest.Process {
	t.Helper()
	return peertest.Run(t, peertest.Command{Path: toolPath(t, "ffmpeg"), Args: append(c.senderArgs(t), output...)})
}

// pipeTo makes ffmpeg write the clip in real time, in a format, to the input of a shell command.
func (c *clip) pipeTo(t *testing.T, format, command string) *peertest.Process {
	t.Helper()
	line := `"$@" -f ` + format + " - | " + command
	args := append([]string{"-c", line, "sh", toolPath(t, "ffmpeg")}, c.senderArgs(t)...)
	return peertest.Run(t, peertest.Command{Path: "/bin/sh", Args: args})
}

func (c *clip) senderArgs(t *testing.T) []string {
	t.Helper()
	return []string{"-loglevel", "warning", "-re", "-stream_loop", "-1", "-i", c.file(t), "-c", "copy"}
}

// recorderArgs returns the options that make ffmpeg play a URL and copy it as FLV, from the first key
// frame on.
func recorderArgs(url string, options ...string) []string {
	input := slices.Concat(strings.Fields("-loglevel error -analyzeduration 2M"), options, []string{"-i", url})
	return append(input, strings.Fields("-map 0:v:0 -map 0:a:0 -c copy -f flv")...)
}

// requirePlays checks that ffmpeg gets some seconds of the clip from a URL, without a flaw.
func (c *clip) requirePlays(t *testing.T, url string, seconds int, options ...string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), playerTimeout)
	defer cancel()
	// With -xerror, ffmpeg ends at a timestamp that goes back, which it would otherwise repair.
	args := append(recorderArgs(url, options...), "-xerror", "-copyts", "-frames:v", strconv.Itoa(seconds*videoRate), "-")
	cmd := exec.CommandContext(ctx, toolPath(t, "ffmpeg"), args...)
	var messages bytes.Buffer
	cmd.Stderr = &messages
	received, err := cmd.Output()
	joinsAtAKeyFrame := !strings.HasPrefix(url, "srt:") // SRT relays packets, not frames
	if err != nil || (joinsAtAKeyFrame && messages.Len() > 0) {
		t.Errorf("ffmpeg of %s: %v\n%s", url, err, &messages)
	}
	c.requireFlawless(t, "ffmpeg of "+url, received, seconds)
}
