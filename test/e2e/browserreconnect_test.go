//go:build full

package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"srsx/test/kit/clips"
	"srsx/test/kit/peertest"
	"srsx/test/kit/rtctest"
	"srsx/test/kit/waittest"
)

// faultyFront is a reverse proxy before a peer's HTTP port, which can fail the requests for media.
type faultyFront struct {
	*httptest.Server

	requests atomic.Int32 // for media
	status   atomic.Int32 // of the answers to those; 0: the peer answers
}

func startFaultyFront(t *testing.T, peer *peertest.Peer) *faultyFront {
	t.Helper()
	f := new(faultyFront)
	toPeer := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: peer.HTTP})
	toPeer.ErrorLog = log.New(io.Discard, "", 0)
	f.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/live/") {
			f.requests.Add(1)
			if status := f.status.Load(); status != 0 {
				w.WriteHeader(int(status))
				return
			}
		}
		toPeer.ServeHTTP(w, r)
	}))
	t.Cleanup(f.Close)
	return f
}

// cut closes all connections, and answers further requests for media with a status.
func (f *faultyFront) cut(status int32) {
	f.status.Store(status)
	f.CloseClientConnections()
}

// requireNoRetry watches for longer than the player's first two waits take.
func (f *faultyFront) requireNoRetry(t *testing.T, when string) {
	t.Helper()
	before := f.requests.Load()
	if waittest.Poll(3*time.Second, func() bool { return f.requests.Load() > before }) {
		t.Errorf("the player reconnects %s", when)
	}
}

// seesMorePictures waits until the player page says that it plays, and does so.
func (b tab) seesMorePictures() {
	b.t.Helper()
	b.sees("#status", "Playing")
	b.await(fmt.Sprintf("window.srsx.decodedFrames > %s + 5", read(b.t, b.ctx, "window.srsx.decodedFrames")))
}

func TestPlayerReconnectsUnlessStoppedOrRefused(t *testing.T) {
	t.Parallel()
	heavy(t)
	front := startFaultyFront(t, peertest.Start(t, peertest.Options{Flags: []string{"-dev"}}))
	b := newTab(t)
	b.emulate(phoneWidth, "light")
	b.open(front.URL + "/?stream=live/demo&via=flv")
	b.seesMorePictures()
	front.cut(http.StatusServiceUnavailable)
	b.sees("#status", "No origin can serve this stream now. Reconnecting (attempt ")
	b.look("player-reconnecting")
	front.status.Store(0)
	b.seesMorePictures()

	b.click("#play") // resets the backoff
	b.seesMorePictures()
	read(t, b.ctx, element("#video")+".pause()")
	front.cut(0)
	b.sees("#status", "Paused")
	front.requireNoRetry(t, "during a pause")
	read(t, b.ctx, element("#video")+".play().catch(() => {})")
	b.seesMorePictures()

	// The click comes while the player waits for its retry, however slow this test is.
	read(t, b.ctx, `new MutationObserver((_, observer) => {
		if (!window.srsx.error) return;
		observer.disconnect();
		document.getElementById('stop-playing').click();
	}).observe(document.getElementById('status'), {childList: true})`)
	front.cut(0)
	b.sees("#idle")
	front.requireNoRetry(t, "after Stop")

	front.status.Store(http.StatusForbidden)
	b.click("#play")
	b.sees("#status", "Not allowed")
	b.lacks("#status", "Reconnecting")
	front.requireNoRetry(t, "after a refusal")

	front.status.Store(http.StatusNotFound)
	b.open(front.URL + "/?stream=live/demo&via=hls")
	b.sees("#status", "Not found", "Reconnecting")
	front.status.Store(0)
	b.seesMorePictures()
}

// An origin keeps the playlist of a stream that has ended.
func TestPlayerDoesNotRepeatTheLastPlaylist(t *testing.T) {
	t.Parallel()
	heavy(t)
	peer := peertest.Start(t, peertest.Options{Flags: []string{"-dev"}})
	segment := clips.Make(t, clips.Plain(), 2*time.Second).TS(t)
	toPeer := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: peer.HTTP})
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/live/over.m3u8":
			_, _ = io.WriteString(w, "#EXTM3U\n#EXT-X-TARGETDURATION:2\n#EXTINF:2,\nover.ts\n#EXT-X-ENDLIST\n")
		case "/live/over.ts":
			_, _ = w.Write(segment)
		default:
			toPeer.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(front.Close)
	b := newTab(t)
	b.emulate(phoneWidth, "light")

	// Requests would be the wrong thing to count: hls.js asks for the segment before the player can stop it.
	b.beforeEachPage(`window.starts = 0; addEventListener('loadeddata', () => window.starts++, true)`)
	b.open(front.URL + "/?stream=live/over&via=hls")
	b.await(`/has ended. Reconnecting \(attempt (?!1\))/.test(window.srsx.error)`)

	if starts := read(t, b.ctx, "window.starts"); starts != "1" {
		t.Errorf("the player showed the segment %s times; want once", starts)
	}
}

// Nothing tells a WebRTC viewer that the publisher has left: the media only stops.
func TestPlayerReconnectsAfterWHEPStalls(t *testing.T) {
	t.Parallel()
	heavy(t)
	peer := peertest.Start(t, peertest.Options{})
	rtctest.Start(t, rtctest.Config{Register: peer.Register()})
	peer.AwaitOrigins(t, 1)
	b := newTab(t, chromedp.Flag("use-fake-device-for-media-stream", true), chromedp.Flag("use-fake-ui-for-media-stream", true),
		chromedp.Flag("allow-loopback-in-peer-connection", true))
	b.emulate(phoneWidth, "light")
	b.open("http://" + peer.HTTP)
	b.sees("#live", "No stream is live")
	b.click("#open-publisher")
	b.fill("#publish [name=stream]", "desk")
	b.click("#camera")
	b.sees("#live", "live/desk")
	b.fill("[name=via]", "whep")
	b.click("#live a")
	b.seesMorePictures()

	// The page records the status, because the next connection soon replaces it.
	read(t, b.ctx, `new MutationObserver(() => { window.failure ||= window.srsx.error; })
		.observe(document.getElementById('status'), {childList: true})`)
	b.click("#stop")
	b.await(`window.failure.startsWith('The stream has stalled. Reconnecting')`)
	b.click("#camera")
	b.seesMorePictures()
}

func TestPublisherPageComesBackUnlessKickedOrRefused(t *testing.T) {
	t.Parallel()
	heavy(t)
	options := peertest.Options{Ports: peertest.FreePorts(t), DataDir: t.TempDir()}
	peer := peertest.Start(t, options)
	origins := make([]*rtctest.Origin, 3)
	for i := range origins {
		origins[i] = rtctest.Start(t, rtctest.Config{Register: peer.Register(), Server: fmt.Sprint("origin", i)})
	}
	peer.AwaitOrigins(t, len(origins))

	b := newTab(t, chromedp.Flag("use-fake-device-for-media-stream", "fps=5"), chromedp.Flag("use-fake-ui-for-media-stream", true),
		chromedp.Flag("allow-loopback-in-peer-connection", true))
	b.emulate(phoneWidth, "light")
	b.open("http://" + peer.HTTP)
	b.sees("#live", "No stream is live")
	b.click("#open-publisher")
	b.fill("#publish [name=stream]", "desk")

	// liveAt waits until the page publishes, and returns its origin, which must not be the one that it has left.
	liveAt := func(left *rtctest.Origin) *rtctest.Origin {
		at := -1
		waittest.Eventually(t, "the page has another origin", func() bool {
			at = slices.IndexFunc(origins, func(o *rtctest.Origin) bool { return o != left && o.Sessions() > 0 })
			return at >= 0
		})
		b.sees("#publish-status", "Live as live/desk")

		origin := origins[at]
		origins = slices.DeleteFunc(origins, func(o *rtctest.Origin) bool { return o == left })

		return origin
	}

	b.click("#camera")
	origin := liveAt(nil)

	peer.CLI(t, "origin", "drain", origin.Server(), "-yes")
	drained := origin
	origin = liveAt(origin)
	drained.Kill()

	origin.Kill()
	origin = liveAt(origin)

	// The last origin still holds the name for the old connection.
	restart := func() {
		peer.Kill()
		b.sees("#publish-status", "Reconnecting")
		peer = peertest.Start(t, options)
	}
	restart()
	b.sees("#publish-status", "Live as live/desk")

	var list struct {
		Data struct{ Sessions []struct{ ID string } }
	}
	waittest.Eventually(t, "the peer has the session", func() bool {
		_, answer := peer.Call(t, http.MethodGet, "/api/v1/sessions", nil)
		return json.Unmarshal([]byte(answer), &list) == nil && len(list.Data.Sessions) == 1
	})
	peer.CLI(t, "session", "kick", list.Data.Sessions[0].ID)
	b.sees("#publish-error", "An operator has ended this stream")

	waittest.Eventually(t, "the origin is free", func() bool { return origin.Sessions() == 0 })
	b.click("#camera")
	liveAt(nil)

	options.Config = "access: {publish: [{keys: [open-sesame]}]}"
	restart()
	b.sees("#publish-error", "Enter a valid key")
}
