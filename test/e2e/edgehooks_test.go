//go:build full

package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"

	"github.com/gobwas/ws"

	"srsx/test/kit/mediatest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/rtctest"
	"srsx/test/kit/srttest"
	"srsx/test/kit/waittest"
)

// authServer is a hook endpoint that admits clients with pass=yes.
type authServer struct {
	*httptest.Server

	mu    sync.Mutex
	asked map[string]int // guarded by mu; hook calls by player
}

func startAuthServer(t *testing.T) *authServer {
	t.Helper()
	d := &authServer{asked: make(map[string]int)}
	d.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var said struct{ Action, Param string }
		if err := json.NewDecoder(r.Body).Decode(&said); err != nil || said.Action != "on_play" {
			t.Errorf("hook request for %q, %v", said.Action, err)
		}
		param, err := url.ParseQuery(strings.TrimPrefix(said.Param, "?"))
		if err != nil {
			t.Errorf("hook body %q: %v", said.Param, err)
		}
		d.mu.Lock()
		d.asked[param.Get("who")]++
		d.mu.Unlock()
		if param.Get("pass") != "yes" {
			w.WriteHeader(http.StatusForbidden)
		}
		_, _ = io.WriteString(w, "0")
	}))
	t.Cleanup(d.Close)
	return d
}

func (d *authServer) count(client string) int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.asked[client]
}

// startStreamsOfAllKinds publishes the streams of [viewerKinds], and returns the sections "rules" and "origins".
func startStreamsOfAllKinds(t *testing.T) string {
	t.Helper()
	origin := origintest.Start(t, origintest.Config{})
	overRTC := rtctest.Start(t, rtctest.Config{})
	overSRT := srttest.StartOrigin(t, srttest.OriginConfig{})
	publishPattern(t, origin.RTMP(), "cam")
	rtctest.Publish(t, rtctest.Dial{URL: "http://" + overRTC.API() + strings.Replace(whip, "cam", "call", 1)})
	encodeSRT(t, overSRT.Addr(), srttest.Publish("live/film"))
	waittest.Eventually(t, "the film", func() bool { return overSRT.Publishing("live/film") })

	// Each origin lists an RTMP port, but only one serves it.
	const rules = "rules: [{match: '*/live/cam', pool: rtmp}, {match: '*/live/own', pool: rtmp}]\n"

	return rules + srtOrigins(overSRT) + fmt.Sprintf(
		"  - {id: streams, address: 127.0.0.1, rtmp: [%q], http: [%q], labels: [rtmp]}\n"+
			"  - {id: browsers, address: 127.0.0.1, rtmp: [%q], api: [%q], rtc: [%q]}\n",
		origin.RTMP(), origin.HTTP(), overRTC.API(), overRTC.API(), overRTC.RTC())
}

// viewerKind plays a stream by one protocol. refusal is in the error of a viewer that is not allowed.
type viewerKind struct {
	stream  string
	play    func(query string) error
	refusal string
}

func viewerKinds(t *testing.T, edge *peertest.Peer) map[string]viewerKind {
	t.Helper()
	viewers := 0
	byHTTP := func(ext string) func(string) error {
		return func(query string) error {
			viewers++ // HLS viewers are identified by address
			from := http.Header{"X-Forwarded-For": {fmt.Sprintf("203.0.113.%d", viewers)}}
			return admitted(t, "http://"+edge.HTTP+"/live/cam"+ext+"?"+query, from)
		}
	}
	return map[string]viewerKind{
		"RTMP": {"live/cam", func(query string) error {
			c, err := mediatest.Dial(t.Context(), live(edge.RTMP))
			if err != nil {
				return err
			}
			t.Cleanup(c.Close)
			return c.Play("cam?" + query)
		}, "NetStream.Play.Failed: not allowed"},
		"HTTP-FLV": {"live/cam", byHTTP(".flv"), "403"},
		"HTTP-TS":  {"live/cam", byHTTP(".ts"), "403"},
		"HLS":      {"live/cam", byHTTP(".m3u8"), "403"},
		"WebSocket-FLV": {"live/cam", func(query string) error {
			conn, _, _, err := ws.Dial(t.Context(), "ws://"+edge.HTTP+"/live/cam.flv?"+query)
			if err == nil {
				_ = conn.Close()
			}
			return err
		}, "403"},
		"WHEP": {"live/call", func(query string) error {
			_, err := rtctest.TryPlay(t, rtctest.Dial{URL: "http://" + edge.API + strings.Replace(whep, "cam", "call", 1) + "&" + query})
			return err
		}, "403"},
		"SRT": {"live/film", func(query string) error {
			conn, err := srttest.CallBriefly(edge.SRT, srttest.Request("live/film")+","+strings.ReplaceAll(query, "&", ","), "")
			if err == nil {
				_ = conn.Close()
			}
			return err
		}, "REJX_FORBIDDEN (2403)"},
	}
}

// The origin sees only one player, so the edge must authorize each viewer separately.
func TestEdgeAsksAboutEachViewer(t *testing.T) {
	t.Parallel()
	d := startAuthServer(t)
	config := startStreamsOfAllKinds(t) + fmt.Sprintf("hooks: {on_play: [%q]}\n", d.URL)
	edge := peertest.Start(t, peertest.Options{Node: "edge", Flags: []string{"-role", "both"}, Config: config})
	edge.AwaitOrigins(t, 3)
	for name, protocol := range viewerKinds(t, edge) {
		t.Run(name, func(t *testing.T) {
			for _, viewer := range []string{"first", "second"} {
				client := viewer + name
				if err := protocol.play("pass=yes&who=" + client); err != nil {
					t.Errorf("the %s is refused: %v", viewer, err)
				}
				if n := d.count(client); n != 1 {
					t.Errorf("the hook was called %d times about the %s; want once", n, viewer)
				}
			}
			if err := protocol.play("who=stranger"); err == nil || !strings.Contains(err.Error(), protocol.refusal) {
				t.Errorf("an unauthorized viewer got %v; want %s", err, protocol.refusal)
			}
		})
	}
	if n := d.count(""); n != 0 {
		t.Errorf("the hook was called %d times about the edge itself", n)
	}
}

// admitted requests a stream over HTTP. Any status but 200 is an error.
func admitted(t *testing.T, where string, header http.Header) error {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, where, http.NoBody)
	if err != nil {
		return err
	}
	request.Header = header
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	_ = response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return errors.New(response.Status)
	}
	return nil
}
