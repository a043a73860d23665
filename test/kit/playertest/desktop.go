//go:build full

package playertest

import (
	"bytes"
	_ "embed"
	"fmt"
	"io"
	"os/exec"
	"sync"
	"testing"
)

// pictureSize is that of the pictures that both programs write to their standard output, in bytes.
const pictureSize = 64 * 32 * 4

//go:embed vlc.py
var vlcScript string

// Host is a network namespace without a way out, such as a host of package netns. Desktop programs may
// look for updates.
type Host interface {
	Start(cmd *exec.Cmd) error
}

// VLC plays in VLC's library, because the program refuses to run as root. The options are those of the
// program, such as --gnutls-dir-trust=FOLDER.
func VLC(tb testing.TB, at Host, url string, options ...string) *Player {
	return start(tb, at, "VLC", "/usr/bin/python3", append([]string{"-c", vlcScript, url}, options...)...)
}

// GStreamer plays in playbin3.
func GStreamer(tb testing.TB, at Host, url string) *Player {
	const screen = "videoconvert ! videoscale ! video/x-raw,format=RGBx,width=64,height=32 ! fdsink sync=true"

	return start(tb, at, "GStreamer", "gst-launch-1.0", "-q", "playbin3", "uri="+url, "audio-sink=fakesink sync=true", "video-sink="+screen)
}

func start(tb testing.TB, at Host, name, program string, args ...string) *Player {
	var log bytes.Buffer
	cmd := exec.CommandContext(tb.Context(), program, args...)
	cmd.Env = []string{"HOME=" + tb.TempDir()} // no settings of the user, and no HTTP proxy
	cmd.Stderr = &log

	screen, err := cmd.StdoutPipe()
	if err != nil {
		tb.Fatal(err)
	}

	err = at.Start(cmd)
	if err != nil {
		tb.Fatalf("start %s, which make deps installs: %v", name, err)
	}

	var running sync.WaitGroup
	tb.Cleanup(running.Wait)

	p := &Player{Name: name}
	running.Go(func() {
		const lastWords = 500 // bytes

		p.watch(screen)
		_ = cmd.Wait() // a live stream has no good end
		p.noteEnd(fmt.Errorf("%s has ended (%v): %s", name, cmd.ProcessState, log.Bytes()[max(log.Len()-lastWords, 0):]))
	})

	return p
}

// watch notes each picture that differs from the one before. VLC draws a still picture again and again.
func (p *Player) watch(screen io.Reader) {
	var last, picture [pictureSize]byte
	for {
		_, err := io.ReadFull(screen, picture[:])
		if err != nil {
			return
		}

		if picture != last {
			p.notePicture()
		}

		last = picture
	}
}
