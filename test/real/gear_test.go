//go:build full

package real

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"srsx/test/kit/peertest"
)

// gear is one input of a channel: an encoder with its uplink, or a slate.
type gear struct {
	sound    sound // zero: none
	fps      int   // 0: no picture
	evenness evenness

	width, hertz int // by which viewers tell the inputs apart
}

// sound is a format of AAC.
type sound struct{ rate, channels int }

// evenness describes an uplink that holds back all data for a part of each period. Zero is an even one.
type evenness struct{ hold, period time.Duration }

func inBatches() evenness   { return evenness{1900 * time.Millisecond, 2 * time.Second} }
func withHiccups() evenness { return evenness{1500 * time.Millisecond, 6 * time.Second} }

func drawGear(r *rand.Rand) gear {
	g := gear{
		sound:    sound{pick(r, 32000, 44100, 48000), pick(r, 1, 2)},
		fps:      pick(r, 5, 15, 25, 30, 60),
		evenness: pick(r, evenness{}, evenness{}, inBatches(), withHiccups()),
	}

	switch r.IntN(8) {
	case 0, 1:
		g.sound = sound{}
	case 2:
		g.fps = 0
	}
	return g
}

// marked returns the gear with a width and a tone, as far as it has those tracks.
func (g gear) marked(width, hertz int) gear {
	if g.fps > 0 {
		g.width = width
	}
	if g.sound != (sound{}) {
		g.hertz = hertz
	}
	return g
}

// period returns the time between the gaps in which a channel gets the input. SRS sends nine frames at once.
func (g gear) period() time.Duration {
	if g.hertz > 0 || g.fps == 0 {
		return g.evenness.period
	}
	return max(g.evenness.period, 9*time.Second/time.Duration(g.fps))
}

// encode returns a file with key frames a second apart.
func (g gear) encode(t *testing.T, name string, length time.Duration) string {
	var inputs, options string
	if g.fps > 0 {
		inputs += fmt.Sprintf(" -f lavfi -i testsrc2=s=%dx72:r=%d", g.width, g.fps)
		options += fmt.Sprintf(" -c:v libx264 -preset ultrafast -pix_fmt yuv420p -g %d", g.fps)
	}
	if g.hertz > 0 {
		inputs += fmt.Sprintf(" -f lavfi -i sine=%d:r=%d", g.hertz, g.sound.rate)
		options += fmt.Sprintf(" -c:a aac -aac_coder fast -b:a 48k -ac %d", g.sound.channels)
	}

	file := filepath.Join(t.TempDir(), name)
	ffmpeg(t, fmt.Sprint(inputs, options, " -t ", length.Seconds()), file)
	return file
}

func ffmpeg(t *testing.T, options, output string) {
	t.Helper()

	args := append(strings.Fields("-nostdin -v error "+options), output)
	if text, err := exec.CommandContext(t.Context(), "ffmpeg", args...).CombinedOutput(); err != nil {
		t.Fatalf("ffmpeg %s: %v: %s", options, err, text)
	}
}

// publish starts the encoder.
func (g gear) publish(t *testing.T, to server, name string) *peertest.Process {
	address := "rtmp://" + g.evenness.uplinkTo(t, to.RTMP) + "/" + name
	args := []string{"-nostdin", "-v", "error", "-re", "-i", g.encode(t, "clip.flv", 150*time.Second), "-c", "copy", "-f", "flv", address}
	return peertest.Run(t, peertest.Command{Path: "ffmpeg", Args: args})
}

// uplinkTo returns an address that leads one connection to a server.
func (e evenness) uplinkTo(t *testing.T, addr string) string {
	if e.period == 0 {
		return addr
	}

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })

	go func() {
		near, err := listener.Accept()
		if err != nil {
			return
		}
		defer near.Close()

		far, err := net.Dial("tcp", addr)
		if err != nil {
			return
		}
		defer far.Close()

		go func() { _, _ = io.Copy(near, far) }()
		_, _ = io.Copy(heldWriter{far, e, time.Now().Add(2 * time.Second)}, near)
	}()
	return listener.Addr().String()
}

type heldWriter struct {
	to       io.Writer
	evenness evenness
	from     time.Time // after the handshake
}

func (w heldWriter) Write(p []byte) (int, error) {
	if elapsed := time.Since(w.from); elapsed > 0 {
		time.Sleep(w.evenness.hold - elapsed%w.evenness.period)
	}
	return w.to.Write(p)
}
