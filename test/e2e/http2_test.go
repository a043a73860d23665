//go:build full

package e2e

import (
	"io"
	"net/http"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"srsx/test/kit/origintest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/tlstest"
	"srsx/test/kit/waittest"
)

// withHTTP2 returns the flags of a peer, and a client that speaks only HTTP/2.
func withHTTP2(t *testing.T) ([]string, *http.Client) {
	t.Helper()
	ca := tlstest.NewCA(t)
	file := filepath.Join(t.TempDir(), "cert.pem")
	ca.Issue(t, file, "media.example.com")

	client := &http.Client{Transport: tlstest.HTTP2(ca.Trust("media.example.com")), Timeout: 2 * time.Minute}
	t.Cleanup(client.CloseIdleConnections)
	return []string{"-cert", file, "-http2"}, client
}

func TestHTTP2PlaysSixteenPlayersOnAPage(t *testing.T) {
	t.Parallel()
	heavy(t)
	flags, _ := withHTTP2(t)
	peer := peertest.Start(t, peertest.Options{Flags: append(flags, "-dev", "-role", "both")})
	b := newTab(t, chromedp.Flag("ignore-certificate-errors", true))
	b.open("https://" + peer.HTTP)

	// The last player uses WebSocket. Each pauses after some pictures to save CPU time, and stays connected.
	read(t, b.ctx, `window.wall = [...Array(16).fill('https'), 'wss'].map((scheme, i) => {
		const video = Object.assign(document.createElement('video'), {muted: true, autoplay: true, width: 32});
		video.ontimeupdate = () => {
			video.hasPlayed = video.getVideoPlaybackQuality().totalVideoFrames > 10;
			if (video.hasPlayed) video.pause();
		};
		document.body.prepend(video);

		const player = mpegts.createPlayer({type: 'flv', isLive: true, url: scheme + '://' + location.host + '/live/demo.flv?n=' + i});
		player.attachMediaElement(video);
		player.load();
		return video;
	})`)
	b.await("window.wall.every((video) => video.hasPlayed)")
}

func TestHTTP2GoesOnThroughARestart(t *testing.T) {
	t.Parallel()
	flags, client := withHTTP2(t)
	p := install(t, peertest.Options{Flags: flags})
	origin := origintest.Start(t, origintest.Config{Server: "o1", Register: p.Register(), Interval: time.Second})
	p.AwaitOrigins(t, 1)
	publishPattern(t, origin.RTMP(), "cam")

	watch := func() io.ReadCloser {
		response, err := client.Get("https://" + p.HTTP + "/live/cam.flv")
		if err != nil || response.StatusCode != http.StatusOK {
			t.Fatalf("GET = %v, %v", response, err)
		}
		return response.Body
	}
	requireMedia := func(viewer string, body io.Reader) {
		if _, err := io.CopyN(io.Discard, body, 2000); err != nil {
			t.Fatalf("%s: %v", viewer, err)
		}
	}

	old := watch()
	former := p.restart(t)
	requireMedia("the viewer at the former process", old)
	if !runs(former) {
		t.Error("the former process has ended, though it has a viewer")
	}

	fresh := watch()
	_ = old.Close()
	waittest.Within(t, 30*time.Second, "the former process ends, so the new viewer is not there", func() bool { return !runs(former) })

	if err := syscall.Kill(p.pid, syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	requireMedia("a viewer in the grace period", fresh)
	_ = fresh.Close()
	waittest.Within(t, 30*time.Second, "the peer ends", func() bool { return !runs(p.pid) })
}
