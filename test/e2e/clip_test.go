//go:build full

package e2e

import (
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"srsx/test/kit/clips"
	"srsx/test/kit/judge"
)

// videoRate is the frames a second that the encoders send.
const videoRate = 25

// clipLength outlasts a test, except on a very busy machine. Encoders then start the clip again.
const clipLength = time.Minute

// clip is what real encoders publish. They copy its frames, so the judge can find each one.
type clip struct {
	kind clips.Kind

	// The first test that publishes the clip sets flv and judge, so no player has to wait for them.
	once  sync.Once
	flv   []byte
	judge *judge.Judge
}

var (
	ordinary  = &clip{kind: clips.Kind{Name: "ordinary", GOP: time.Second, BFrames: true}}
	noBFrames = &clip{kind: clips.Kind{Name: "no-b-frames", GOP: time.Second}}
	oneGOP    = &clip{kind: clips.Kind{Name: "one-gop", GOP: clipLength}}
)

// file writes the clip as FLV and returns the path.
func (c *clip) file(t *testing.T) string {
	t.Helper()
	c.once.Do(func() {
		made := clips.Make(t, c.kind, clipLength)
		c.flv = made.FLV()
		c.judge = judge.New(t, made)
	})
	if c.judge == nil {
		t.Fatal("an earlier test failed to make the clip")
	}
	path := filepath.Join(t.TempDir(), "clip.flv")
	if err := os.WriteFile(path, c.flv, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// watch judges what a player has received of the clip.
func (c *clip) watch(t *testing.T, received []byte) judge.Report {
	t.Helper()
	var recording judge.Recording
	recording.Add(received, time.Now())
	return c.judge.Watch(t, &recording)
}

// requireFlawless checks that a player has received some seconds of the clip without a flaw.
func (c *clip) requireFlawless(t *testing.T, player string, received []byte, seconds int) {
	t.Helper()
	want := time.Duration(seconds) * time.Second
	report := c.watch(t, received)
	// A muxer of MPEG-TS holds sound back, so the last of it may be missing.
	if !report.Flawless() || report.Picture.Played < want || report.Sound.Played < want-time.Second {
		t.Errorf("%s: %v; want %v without a flaw", player, report, want)
	}
}
