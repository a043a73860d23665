//go:build full

package e2e

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"srsx/proxy/admin/client"
	"srsx/test/kit/mediatest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/rtctest"
	"srsx/test/kit/srttest"
	"srsx/test/kit/waittest"
)

func createKey(t *testing.T, p *peertest.Peer, request client.KeyRequest) client.CreatedKey {
	t.Helper()
	key, warnings, err := client.New(p.System, "", nil).CreateKey(t.Context(), request)
	if err != nil || len(warnings) > 0 {
		t.Fatalf("create a key: %v %v", err, warnings)
	}
	return key
}

func revokeKey(t *testing.T, p *peertest.Peer, id string) {
	t.Helper()
	warnings, err := client.New(p.System, "", nil).RevokeKey(t.Context(), id)
	if err != nil || len(warnings) > 0 {
		t.Fatalf("revoke a key: %v %v", err, warnings)
	}
}

func awaitNoSessions(t *testing.T, p *peertest.Peer, kinds ...string) {
	t.Helper()
	waittest.Eventually(t, fmt.Sprint("the end of the sessions at ", p.Node), func() bool {
		open := 0.0
		for _, kind := range kinds {
			open += max(0, p.Metric(t, "srsx_sessions", fmt.Sprintf("kind=%q", kind)))
		}
		return open == 0
	})
}

func TestStreamKeysHoldForViewersAtAProxyAndItsEdge(t *testing.T) {
	t.Parallel()
	proxy := peertest.Start(t, peertest.Options{Config: startStreamsOfAllKinds(t), Flags: []string{"-bootstrap-expect", "1"}})
	proxy.AwaitOrigins(t, 3)
	edge := peertest.Start(t, peertest.Options{Node: "edge", Flags: []string{"-role", "edge", "-non-voter", "-retry-join", proxy.Gossip}})
	edge.AwaitOrigins(t, 3)
	other := createKey(t, edge, client.KeyRequest{Stream: "live/other", Play: true})
	for _, p := range []*peertest.Peer{proxy, edge} { // the edge's pulls would be further sessions at the proxy
		for name, kind := range viewerKinds(t, p) {
			key := createKey(t, proxy, client.KeyRequest{Stream: kind.stream, Play: true})
			if err := kind.play("key=" + key.Secret); err != nil && (p == edge || name != "WebSocket-FLV") {
				t.Errorf("%s at %s: %v", name, p.Node, err)
			}
			revokeKey(t, edge, key.ID)
			awaitNoSessions(t, p, "rtmp", "flv", "ts", "hls", "whep", "srt")
			for _, query := range []string{"a=b", "key=" + other.Secret, "key=" + key.Secret} {
				if err := kind.play(query); err == nil {
					t.Errorf("%s at %s with %s is admitted", name, p.Node, query)
				}
			}
		}
		if strings.Contains(p.Output(), "sxk_") {
			t.Errorf("the log of %s has a secret", p.Node)
		}
	}
}

// The offer goes to one peer and the media to another, which must end it.
func TestRevocationEndsWebRTCAtAnotherPeer(t *testing.T) {
	t.Parallel()
	first := peertest.Start(t, peertest.Options{Flags: []string{"-bootstrap-expect", "1"}})
	second := peertest.Start(t, peertest.Options{Node: "peer2", Flags: []string{"-non-voter", "-retry-join", first.Gossip}})
	origin := rtctest.Start(t, rtctest.Config{Register: first.Register()})
	second.AwaitOrigins(t, 1)
	key := createKey(t, first, client.KeyRequest{Stream: "live/cam"})
	if _, err := rtctest.TryPublish(t, rtctest.Dial{URL: "http://" + first.API + whip}); err == nil {
		t.Error("WHIP without the key is admitted")
	}
	rtctest.Publish(t, rtctest.Dial{URL: "http://" + first.API + whip, Bearer: key.Secret, Answer: rtctest.MediaAt(first.RTC, second.RTC)})
	waittest.Eventually(t, "the session at the second peer", func() bool { return second.Metric(t, "srsx_sessions", `kind="whip"`) == 1 })
	awaitNoSessions(t, first, "whip")
	if seen := fmt.Sprint(origin.Seen(http.MethodPost)); strings.Contains(seen, key.Secret) {
		t.Errorf("the origin got the secret: %s", seen)
	}
	revokeKey(t, first, key.ID)
	awaitNoSessions(t, second, "whip")
	waittest.Eventually(t, "the end at the origin", func() bool { return origin.Sessions() == 0 })
}

func TestStreamKeyIsAWholeSRTStreamID(t *testing.T) {
	t.Parallel()
	origin := srttest.StartOrigin(t, srttest.OriginConfig{})
	p := peertest.Start(t, peertest.Options{Config: srtOrigins(origin)})
	p.AwaitOrigins(t, 1)
	for i, form := range []string{"KEY", "live/KEY", "#!::r=live/KEY,m=publish", "#!::r=live/NAME,key=KEY,m=publish"} {
		name := fmt.Sprint("cam", i)
		key := createKey(t, p, client.KeyRequest{Stream: "live/" + name})
		conn, err := srttest.Call(p.SRT, strings.NewReplacer("KEY", key.Secret, "NAME", name).Replace(form), "")
		if err != nil {
			t.Fatalf("%s: %v", form, err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		if seen := origin.Seen(); seen[len(seen)-1].StreamID != srttest.Publish("live/"+name) {
			t.Errorf("%s: the origin got %s", form, seen[len(seen)-1].StreamID)
		}
		revokeKey(t, p, key.ID)
		awaitNoSessions(t, p, "srt")
	}
}

// restartUnderAKeyedEncoder returns the ID of the encoder's key, and the old process, which still serves it.
func restartUnderAKeyedEncoder(t *testing.T) (p *installed, id string, old int) {
	t.Helper()

	p = install(t, peertest.Options{})
	origin := origintest.Start(t, origintest.Config{Register: p.Register()})
	p.AwaitOrigins(t, 1)
	key := createKey(t, p.Peer, client.KeyRequest{Stream: "live/studio"})
	encoder, err := mediatest.Dial(t.Context(), live(p.RTMP))
	if err == nil {
		err = encoder.Publish(key.Secret)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(encoder.Close)
	go func() { _ = encoder.Send(t.Context(), mediatest.NewPattern("studio")) }()
	old = p.restart(t)
	if origin.Streams() != 1 {
		t.Fatal("the restart has ended the stream")
	}

	return p, key.ID, old
}

func TestRevocationEndsASessionOfTheOldProcess(t *testing.T) {
	t.Parallel()

	p, id, old := restartUnderAKeyedEncoder(t)
	revokeKey(t, p.Peer, id)
	requireGone(t, old)
}

func TestRevocationReachesAProcessThatHasLostItsSuccessor(t *testing.T) {
	t.Parallel()

	p, id, old := restartUnderAKeyedEncoder(t)
	if err := syscall.Kill(p.pid, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	requireGone(t, p.pid)
	waittest.Eventually(t, "the old process knows", func() bool { return strings.Contains(p.log(t), "sessions over TCP go on") })

	next := peertest.Start(t, peertest.Options{DataDir: p.DataDir})
	if !runs(old) {
		t.Fatal("the crash has ended the stream")
	}

	revokeKey(t, next, id)
	waittest.Eventually(t, "the old process ends", func() bool { return !runs(old) })
}

func TestConsoleManagesKeysAndPlaysALockedStream(t *testing.T) {
	t.Parallel()
	heavy(t)
	peer := peertest.Start(t, peertest.Options{Flags: []string{"-dev"}})
	for i := range 52 {
		createKey(t, peer, client.KeyRequest{Stream: fmt.Sprintf("users/u%02d", i), For: "30d", Note: "<b>User</b> " + strconv.Itoa(i)})
	}
	createKey(t, peer, client.KeyRequest{Stream: "live/demo", Play: true})
	b := newTab(t)
	openConsole(t, b.ctx, peer, "keys")
	b.sees("#keys", "live/demo", "<b>User</b> 7", "1 to 50 of 53")
	b.look("console-keys")

	b.click("#create-key")
	b.fill("#key-stream", "studio")
	b.click("#confirm")
	b.sees("#key-problem", "app/name")
	b.look("console-key-form")
	b.fill("#key-stream", "live/studio")
	b.click("#confirm")
	b.sees(".secret", "rtmp://"+peer.RTMP+"/live", "/live/studio.m3u8")
	b.look("console-key-created")
	secret := read(t, b.ctx, `document.querySelector('.secret').innerText.match(/sxk_\w+/)[0]`)
	if err := publishOnce(t, live(peer.RTMP), secret); err != nil {
		t.Errorf("publish with the key that the console shows: %v", err)
	}
	b.click("#done")
	b.await("!document.body.innerHTML.includes('sxk_')")

	b.emulate(375, "dark")
	b.fill("#filter", "live/s")
	b.await("document.querySelectorAll('#keys tbody tr').length === 1")
	b.look("console-keys-phone")
	b.click("#keys button")
	b.click("#confirm")
	b.sees("#keys", "No key matches")

	b.emulate(1280, "light")
	openConsole(t, b.ctx, peer, "streams/live/demo")
	requirePlays(t, b.ctx, "FLV")
	requirePlays(t, b.ctx, "HLS")
}
