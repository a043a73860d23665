//go:build full && linux

package e2e

import (
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"srsx/test/kit/mediatest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

// A peer asks SRS for FLV in place of HTTP-TS only while the stream is published. The old process must learn that from the new one.
func TestPullOfTheOldProcessFindsTheNextShowByHTTPTS(t *testing.T) {
	t.Parallel()

	var hasPull, hasFoundShow atomic.Bool
	nextShow := make(chan struct{})
	serve := func(w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path == "/live/room.flv" {
			hasFoundShow.Store(true)
		}
		if r.URL.Path != "/live/room.ts" {
			return false
		}

		if hasPull.Swap(true) {
			http.NotFound(w, r)
			return true
		}

		_, _ = w.Write(mediatest.TSTables(256))
		_ = http.NewResponseController(w).Flush()
		select {
		case <-nextShow:
		case <-r.Context().Done():
		}

		panic(http.ErrAbortHandler)
	}

	p := install(t, peertest.Options{Flags: []string{"-role", "both"}})
	origintest.Start(t, origintest.Config{Server: "o1", Register: p.Register(), Interval: time.Second, Script: origintest.Script{HTTP: serve}})
	p.AwaitOrigins(t, 1)

	viewer, err := (&net.Dialer{}).DialContext(t.Context(), "tcp", p.HTTP)
	if err != nil {
		t.Fatal(err)
	}
	defer viewer.Close()

	_, _ = viewer.Write([]byte("GET /live/room.ts HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n"))
	waittest.Eventually(t, "the peer pulls", hasPull.Load)

	p.restart(t)
	awaitPublishing(t, []*encoder{startEncoder(t, live(p.RTMP), "room")})
	close(nextShow)

	waittest.Eventually(t, "the old process asks for FLV", hasFoundShow.Load)
}
