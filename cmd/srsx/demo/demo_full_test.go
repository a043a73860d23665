//go:build full

package demo_test

import (
	"context"
	"net/http"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"srsx/test/kit/mediatest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

func TestClusterOutlivesADrainAnOriginAndTheLeader(t *testing.T) {
	t.Parallel()

	d := start(t)
	d.await(t, 0, "Kill the leader")
	d.requireOneClipOnEachOrigin(t)

	viewers := []*viewer{playRTMP(t, d.RTMP, "demo"), playFLV(t, d.HTTP, "demo")}
	requirePictures(t, viewers...)

	for _, stream := range []string{"demo2", "demo3", "channel"} {
		requirePictures(t, playRTMP(t, d.RTMP, stream))
	}

	requireText(t, d.paste(t, "placement list"), "live/demo2")
	requireText(t, d.paste(t, "placement explain"), "origin-3")
	waittest.Within(t, patience, "live/demo is measured", func() bool {
		report, _, _ := d.CLI(t, "stream", "inspect", "live/demo")
		return strings.Contains(report, "640x360") && !strings.Contains(report, "unmeasured")
	})

	before := len(d.Output())
	waittest.Within(t, patience, "peer1 can take the lead", func() bool { // it may lag after a stall
		_, _, code := d.CLI(t, "raft", "transfer-leader", "-to", "peer1")
		return code == 0
	})
	d.await(t, before, "(?s)elected peer1.*elected peer[23]") // the viewers' peer does not stay the leader

	for range 2 { // the commands must find their new targets
		origin := d.Placements(t)["live/demo"].Origin
		d.try(t, "origin drain", "srsx moved live/demo from "+origin, origin+" is empty")
		requirePictures(t, viewers...)

		origin = d.Placements(t)["live/demo"].Origin
		d.try(t, "origin.pid", origin+" failed, so srsx moved live/demo", "starts "+origin+" again")
		requirePictures(t, viewers...)

		d.try(t, "leader.pid", "elected peer[23] as their leader", "starts peer[23] again")
		requirePictures(t, viewers...)

		waittest.Within(t, patience, "all is back", func() bool {
			status, _, _ := d.CLI(t, "status")
			return strings.Contains(status, "3 of 3 alive") && strings.Contains(status, "3 of 3 up")
		})
	}

	publish(t, d.RTMP, "cam") // a new stream needs the new leader
	requirePictures(t, playRTMP(t, d.RTMP, "cam"), playRTMP(t, d.RTMP, "demo2"), playRTMP(t, d.RTMP, "demo3"))

	d.Signal(t, syscall.SIGINT)
	code := d.Code(t, patience)
	if code != 0 {
		t.Errorf("exit code after Ctrl-C = %d; want 0", code)
	}

	d.requireNothingLeft(t)
}

// paste runs the printed command that contains a text.
func (d *demo) paste(t *testing.T, text string) string {
	t.Helper()

	requireText(t, d.Output(), text)
	line := regexp.MustCompile(".*" + regexp.QuoteMeta(text) + ".*").FindString(d.Output())

	return peertest.Shell(t, t.TempDir(), line)
}

// try pastes a command, and waits for the demo's answers.
func (d *demo) try(t *testing.T, command string, answers ...string) {
	t.Helper()

	before := len(d.Output())
	d.paste(t, command)

	for _, answer := range answers {
		d.await(t, before, answer)
	}
}

func publish(t *testing.T, addr, name string) {
	t.Helper()

	client := dial(t, addr)
	err := client.Publish(name)
	if err != nil {
		t.Fatal(err)
	}

	go func(ctx context.Context) { _ = client.Send(ctx, mediatest.NewPattern(name)) }(t.Context())
}

func playFLV(t *testing.T, addr, name string) *viewer {
	t.Helper()

	response, err := http.Get("http://" + addr + "/live/" + name + ".flv")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = response.Body.Close() })

	body, err := mediatest.NewFLVReader(response.Body)
	if err != nil {
		t.Fatalf("%s: %v", response.Status, err)
	}

	return watch(name+" by HTTP-FLV", body.Next)
}
