package agent_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"srsx/test/kit/agenttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/waittest"
)

func TestGuestStaysThroughABreakOfItsEncoder(t *testing.T) {
	t.Parallel()

	for _, c := range []struct {
		name, longestBreak      string
		isOther, isEnded, stays bool
	}{
		{name: "the same encoder", longestBreak: "1h", stays: true},
		{name: "another encoder", longestBreak: "1h", isOther: true},
		{name: "after stream end", longestBreak: "1h", isEnded: true},
		{name: "too late", longestBreak: "1ns"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()

			v := openVenue(t, startStage(t), 0, "proxy", byHook, "-show-break", c.longestBreak)
			v.beginShow(v.encoderKey)
			v.seatBriefly("rtmp")

			if c.isEnded {
				runWithNotes(t, v.proxy, "stream", "end", "live/room", "-yes")
				v.awaitPublishing(false)
			}
			v.endShow()

			if c.isOther {
				v.encoderKey = createKey(t, v.proxy, "live/room").Secret
			}
			if c.stays {
				v.visitors[0].last++
			}

			v.beginShow(v.encoderKey)
			v.seat("rtmp", v.pass(time.Hour), v.show, v.show)
			v.judge()
		})
	}
}

func TestEarlyGuestKeepsItsOneTimeToken(t *testing.T) {
	t.Parallel()

	for _, role := range []string{"proxy", "edge"} {
		t.Run(role, func(t *testing.T) {
			t.Parallel()

			v := openVenue(t, startStage(t), 0, role, byHook)
			statusOf := func(token string) int { return v.front.HTTPStatus(t, "/live/room.m3u8?token="+token) }

			v.tokens.Store("token=waits", true)
			v.tokens.Store("token=retries", true)
			v.tokens.Store("token=banned", false)
			v.seat("rtmp", "token=waits", 1, 1)

			for _, token := range []string{"retries", "retries", "banned", "banned"} {
				if status := statusOf(token); status != http.StatusNotFound {
					t.Fatalf("before the show, the token %q gets %d", token, status)
				}
			}

			v.tokens.Delete("token=banned")
			v.beginShow(v.encoderKey)
			if status := statusOf("banned"); status != http.StatusForbidden {
				t.Errorf("a token that the hook has accepted twice, and then withdrawn, gets %d", status)
			}

			waittest.Eventually(t, "the early guest plays", func() bool { return playsHLS(t, v.front, "/live/room.m3u8?token=retries") })
			v.seat("rtmp", "token=retries", 0, 0) // it is used now
			v.judge()

			v.endShow()
			v.beginShow(v.encoderKey)
			v.seat("rtmp", v.pass(time.Hour), v.show, v.show)
			v.judge()
		})
	}
}

func TestRefusedFileNamesTheRemedy(t *testing.T) {
	t.Parallel()

	const remedy = "for all clients, add it to the list public"

	v := openVenue(t, startStage(t), 0, "proxy", byKeys)
	if v.gets("/images/logo.png") {
		t.Error("a picture without an owner is served")
	}

	_, explained, _ := v.proxy.Run("access", "explain", "http://peer/images/logo.png")
	if !strings.Contains(explained, remedy) || len(v.proxy.Log.Lines("client refused", "/images/logo.png", remedy)) == 0 {
		t.Errorf("the remedy is missing in the log, or in:\n%s", explained)
	}
}

// playsHLS reports whether an address leads to a media playlist.
func playsHLS(t *testing.T, p *agenttest.Peer, address string) bool {
	t.Helper()

	_, text := (&agenttest.Peer{System: p.HTTP}).Local().Call(t, http.MethodGet, address, "")
	if strings.Contains(text, "#EXT-X-STREAM-INF") {
		return playsHLS(t, p, links(text)[0])
	}

	return strings.Contains(text, "#EXTINF")
}

// As SRS may, the imitation serves a name to the viewers of any vhost.
func TestWaitingViewerOfAnOpenVHostGetsNoGuardedShow(t *testing.T) {
	t.Parallel()

	p := agenttest.Start(t, agenttest.Options{Config: "vhosts: [open.test]\naccess: {play: [{match: [open.test/*], allow: all}, {keys: [k]}]}"})
	p.StartOrigin(t, origintest.Config{Exact: true})

	request, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+p.HTTP+"/live/room.flv", http.NoBody)
	request.Host = "open.test"
	go new(seat).download(request)

	waittest.Eventually(t, "the viewer waits", func() bool { return strings.Contains(runWithNotes(t, p, "session", "list"), "flv") })
	p.Publish(t, "room")
	waittest.Eventually(t, "the viewer is disconnected", func() bool { return len(p.Log.Lines("session ended", "next show")) == 1 })
}

func TestEdgeWithOnlyAHookWarnsThatItMissesShows(t *testing.T) {
	t.Parallel()

	const hook = "hooks: {on_play: [http://127.0.0.1:1/]}"

	upstream := agenttest.Start(t, agenttest.Options{Config: hook, Flags: []string{withRTSP}})
	edge := agenttest.Start(t, agenttest.Options{Config: hook, Flags: []string{"-role", "edge", "-upstream", upstreamAt(upstream)}})
	warns := func(p *agenttest.Peer) bool { return len(p.Log.Lines("INSECURE", "next show")) > 0 }

	waittest.Eventually(t, "the edge warns", func() bool { return warns(edge) })
	if warns(upstream) {
		t.Error("a proxy warns too")
	}
}
