package origintest_test

import (
	"bytes"
	"context"
	"errors"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	"srsx/test/kit/mediatest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

func TestFilesAreNamedAfterTheFirstRequest(t *testing.T) {
	contract(t, exact, func(t *testing.T, o subject) {
		early := startGet(t, o.http+"/live/cam.flv")
		if o.holdsEarlyViewers() {
			o.awaitListed(t)
		} else {
			early.wait(t)
		}
		o.publish(t, "cam").send(t, framesForHLS)

		mended := o.since("5.0.217", "6.0.158", "7.0.19")
		listed := "cam.flv"
		if mended {
			listed = "cam"
		}
		equal[any](t, "name in the API", o.awaitListed(t).at("name"), listed)

		written := "cam"
		absent := "cam.flv"
		if o.since("6.0.155", "7.0.14") && !mended {
			written, absent = absent, written
		}
		playlist := "/live/" + written + ".m3u8"
		viewer := match(t, o.awaitFile(t, playlist).text(t), `\?(hls_ctx=\w+)`)
		uri := match(t, get(t, o.http+playlist+"?"+viewer).text(t), `\n(`+regexp.QuoteMeta(written)+`-\d+\.ts)`)
		equal(t, "status of the segment", get(t, o.http+"/live/"+uri).status, http.StatusOK)
		equal(t, "status of "+absent+".m3u8", get(t, o.http+"/live/"+absent+".m3u8").status, http.StatusNotFound)
	})
}

func TestFilesKeepThePublishersNameIfItComesFirst(t *testing.T) {
	contract(t, exact, func(t *testing.T, o subject) {
		e := o.publish(t, "cam")
		e.send(t, 10)
		get(t, o.http+"/live/cam.flv").flv(t)
		e.send(t, framesForHLS)
		o.awaitFile(t, "/live/cam.m3u8")
		equal(t, "status of cam.flv.m3u8", get(t, o.http+"/live/cam.flv.m3u8").status, http.StatusNotFound)
	})
}

func TestHowRTMPNamesAreRead(t *testing.T) {
	const (
		newParser = "7.0.77"  // accepts bytes outside ASCII
		keepsDots = "7.0.109" // cuts only known extensions
	)
	t.Parallel()
	for _, c := range []struct {
		published, name, url string
		until, thenName      string // the version that reads it differently, and how
		thenURL              string
	}{
		{published: "cam.flv", name: "cam.flv", url: "/live/cam"},
		{published: "cam.x/y", name: "y", url: "/live/cam.x/y"},
		{published: "cam.x.y?key=k", name: "cam.x.y", url: "/live/cam.x", until: keepsDots, thenName: "cam.x.y", thenURL: "/live/cam.x.y"},
		{published: "cam.x/é", name: "cam.x/é", url: "/live/cam", until: newParser, thenName: "é", thenURL: "/live/cam.x/é"},
		{published: "café?key=k", name: "café?key=k", url: "/live/café?key=k", until: newParser, thenName: "café", thenURL: "/live/café"},
	} {
		t.Run(c.published, func(t *testing.T) {
			contract(t, exact, func(t *testing.T, o subject) {
				want := document{"name": c.name, "url": c.url}
				if c.until != "" && o.since(c.until) {
					want = document{"name": c.thenName, "url": c.thenURL}
				}
				o.publish(t, c.published)
				listed := o.awaitListed(t)
				for field := range want {
					equal(t, field, listed.at(field), want.at(field))
				}
			})
		})
	}
}

func TestPlayerGetsTheStreamBeforeTheLastDot(t *testing.T) {
	contract(t, exact, func(t *testing.T, o subject) {
		o.publish(t, "cam").send(t, 10)
		name := "cam.x/é"
		if o.since("7.0.72") { // these versions read that name correctly, but still cut an extension
			name = "cam.flv"
		}
		number, _ := nextFrame(t, o.play(t, name).NextTag)
		equal(t, "first frame", number, 0)
	})
}

func TestPortAcceptsNoMoreAfterOneRefusal(t *testing.T) {
	s := registering
	s.imitation.MaxConnections = 10
	contract(t, s, func(t *testing.T, o subject) {
		e := o.publish(t, "cam")
		var crowd []*mediatest.Client
		var refusal error
		for refusal == nil && len(crowd) <= s.imitation.MaxConnections {
			var c *mediatest.Client
			c, refusal = mediatest.Dial(t.Context(), mediatest.Target{Addr: o.rtmp, App: "live"})
			if refusal == nil {
				crowd = append(crowd, c)
			}
		}
		requireClosed(t, refusal)
		for _, c := range crowd {
			// The origin closes its side in turn, so its other ports have room afterwards.
			must(t, c.Conn.Conn.(*net.TCPConn).CloseWrite()) //nolint:errcheck // a TCP connection
			_, err := c.NextTag()
			requireClosed(t, err)
		}

		equal(t, "status at the API", get(t, o.api+"/api/v1/versions").status, http.StatusOK)
		e.send(t, 1)
		o.nextBeat(t)
		o.nextBeat(t)

		if o.since("7.0.128") { // mended after 7.0.18, in a version that the changelog does not name
			o.dial(t)
			return
		}
		ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
		defer cancel()
		_, err := mediatest.Dial(ctx, mediatest.Target{Addr: o.rtmp, App: "live"})
		if err == nil || !errors.Is(ctx.Err(), context.DeadlineExceeded) {
			t.Errorf("Dial = %v; want no answer", err)
		}
		o.restart()
		o.dial(t)
	})
}

// transcoding returns a setup that copies NAME to NAME_ff.
func transcoding() setup {
	ffmpeg, _ := exec.LookPath("ffmpeg") // only SRS needs it, and fails to start without it
	return setup{
		imitation: origintest.Config{Transcode: true, ListStreams: true},
		vhost: "transcode { enabled on; ffmpeg " + ffmpeg + `; engine ff { enabled on; vcodec copy; acodec copy;
			output rtmp://127.0.0.1:[port]/[app]/[stream]_[engine]?vhost=[vhost]; } }`,
	}
}

func TestTranscoderPublishesASecondStream(t *testing.T) {
	file, err := os.ReadFile(filepath.Join(peertest.Root(t), "cmd", "srsx", "devorigin", "clip", "demo.flv"))
	must(t, err)
	clip, err := mediatest.ReadFLV(bytes.NewReader(file)) // ffmpeg needs frames that it can parse
	must(t, err)
	contract(t, transcoding(), func(t *testing.T, o subject) {
		c := o.dial(t)
		must(t, c.Publish("cam"))
		sent := 0
		waittest.Eventually(t, "cam_ff is published", func() bool {
			for range 10 {
				tag := clip[sent%len(clip)]
				tag.Timestamp += uint32(sent/len(clip)) * (clip[len(clip)-1].Timestamp + 40)
				must(t, c.WriteTag(tag))
				sent++
			}
			return slices.ContainsFunc(o.streams(t, ""), func(s document) bool {
				return s.at("name") == "cam_ff" && s.at("publish.active") == true
			})
		})
	})
}

func TestTranscoderDialsThePortOfTheTCURL(t *testing.T) {
	contract(t, transcoding(), func(t *testing.T, o subject) {
		other := origintest.Start(t, origintest.Config{})
		_, port, err := net.SplitHostPort(other.RTMP())
		must(t, err)
		c, err := mediatest.Dial(t.Context(), mediatest.Target{Addr: o.rtmp, TCURL: "rtmp://proxy.test:" + port + "/live"})
		must(t, err)
		must(t, c.Publish("cam"))
		waittest.Eventually(t, "the transcoder plays at the other port", func() bool { return len(other.Seen("play")) > 0 })
	})
}
