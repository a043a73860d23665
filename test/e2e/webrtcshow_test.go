//go:build full

package e2e

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"srsx/test/kit/peertest"
	"srsx/test/kit/rtctest"
	"srsx/test/kit/waittest"
)

// The offers go to one peer and the media to another, which must check the viewers for the next show.
func TestWebRTCViewerIsCheckedAgainWithItsToken(t *testing.T) {
	t.Parallel()

	var hasRunOut atomic.Bool
	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		call, _ := io.ReadAll(r.Body)
		isValid := strings.Contains(string(call), "token=season") || (strings.Contains(string(call), "token=early") && !hasRunOut.Load())
		if !isValid {
			w.WriteHeader(http.StatusForbidden)
		}

		_, _ = io.WriteString(w, "0")
	}))
	t.Cleanup(hook.Close)

	config := fmt.Sprintf("hooks: {on_play: [%q], timeout: 20s}\n", hook.URL)
	first := peertest.Start(t, peertest.Options{Config: config, Flags: []string{"-bootstrap-expect", "1"}})
	second := peertest.Start(t, peertest.Options{Config: config, Node: "peer2", Flags: []string{"-non-voter", "-retry-join", first.Gossip}})
	rtctest.Start(t, rtctest.Config{Register: first.Register()})
	second.AwaitOrigins(t, 1)

	rtctest.Publish(t, rtctest.Dial{URL: "http://" + first.API + whip + "&performer=anna"})

	for _, token := range []string{"season", "early"} {
		rtctest.Play(t, rtctest.Dial{URL: "http://" + first.API + whep + "&token=" + token, Answer: rtctest.MediaAt(first.RTC, second.RTC)})
	}

	viewers := func() float64 { return second.Metric(t, "srsx_sessions", `kind="whep"`) }
	waittest.Eventually(t, "both sessions at the second peer", func() bool { return viewers() == 2 })
	awaitNoSessions(t, first, "whep")

	hasRunOut.Store(true)
	must(t, first, "stream", "end", "live/cam", "-yes")
	rtctest.Publish(t, rtctest.Dial{URL: "http://" + first.API + whip + "&performer=bella"})

	waittest.Eventually(t, "a viewer is disconnected", func() bool { return viewers() < 2 })
	if left := viewers(); left != 1 {
		t.Errorf("%v viewers are left; want the one with a valid token", left)
	}
}
