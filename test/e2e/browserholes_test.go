//go:build full

package e2e

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os/exec"
	"strings"
	"testing"

	"srsx/test/kit/peertest"
)

// mpegts.js loses pictures before a new video header, which leaves a hole in the browser's buffer.
// The stream is shorter than the 1.5 s of delay at which mpegts.js would jump ahead by itself.
func TestPlayerGoesOnAfterAHoleInThePictures(t *testing.T) {
	t.Parallel()
	heavy(t)

	const flvHeader = 13 // bytes

	peer := peertest.Start(t, peertest.Options{Flags: []string{"-dev"}})
	b := newTab(t)

	for name, sound := range map[string]string{"with sound": "-c:a aac", "without sound": "-an"} {
		t.Log(name)

		stream := append(shortClip(t, 320, "0", sound), shortClip(t, 480, "0.8", sound)[flvHeader:]...)
		b.open(frontWithFLV(t, peer, stream) + "/?stream=live/demo&via=flv")
		b.await(element("#video") + ".videoWidth === 480")
	}
}

// shortClip returns 0.6 s of FLV. Its noise fills the buffer in which mpegts.js holds the first bytes back.
func shortClip(t *testing.T, width int, startSeconds, sound string) []byte {
	t.Helper()

	args := fmt.Sprintf("-v error -f lavfi -i testsrc2=s=%dx180:r=25,noise=alls=60:allf=t -f lavfi -i sine -t 0.6 "+
		"-c:v libx264 -preset ultrafast -qp 10 %s -output_ts_offset %s -f flv -flvflags no_duration_filesize -", width, sound, startSeconds)

	flv, err := exec.CommandContext(t.Context(), toolPath(t, "ffmpeg"), strings.Fields(args)...).Output()
	if err != nil {
		t.Fatalf("ffmpeg %s: %v", args, err)
	}

	return flv
}

// frontWithFLV returns the URL of a reverse proxy before a peer. It answers requests for HTTP-FLV itself, and keeps them open.
func frontWithFLV(t *testing.T, peer *peertest.Peer, flv []byte) string {
	t.Helper()

	routes := http.NewServeMux()
	routes.Handle("/", httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: peer.HTTP}))
	routes.HandleFunc("/live/demo.flv", func(w http.ResponseWriter, r *http.Request) {
		_, _ = w.Write(flv)
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
	})

	front := httptest.NewServer(routes)
	t.Cleanup(front.Close)
	t.Cleanup(front.CloseClientConnections)

	return front.URL
}
