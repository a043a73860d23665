package agent_test

import (
	"encoding/base64"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"

	"srsx/proxy"
	"srsx/test/kit/agenttest"
	"srsx/test/kit/rtsptest"
)

const withRTSP = "-rtsp=127.0.0.1:0"

func TestKeyIsThePasswordOfAnRTSPClient(t *testing.T) {
	t.Parallel()

	origin := startStage(t)
	rules := "rtsp-udp: off\naccess: {play: [{match: [live/ruled], keys: [" + ticketSecret + "]}, {allow: all}]}"
	peer := agenttest.Start(t, agenttest.Options{Config: origin.config() + rules, Flags: []string{withRTSP}})
	key := createPlayKey(t, peer)

	var client *rtsptest.Client
	for _, c := range [][3]string{{"live/ruled", key, ticketSecret}, {"live/cam", ticketSecret, key}} {
		client = rtsptest.Dial(t, peer.AddrOf("rtsp"))

		client.Login = "any:" + c[1]
		if err := client.Play(c[0]); !errors.Is(err, proxy.StatusError(http.StatusUnauthorized)) {
			t.Fatalf("%s with another stream's key: %v; want 401", c[0], err)
		}

		client.Login = "any:" + c[2]
		if err := client.Play(c[0]); err != nil {
			t.Fatalf("%s with its key: %v", c[0], err)
		}
	}

	if err := rtsptest.Dial(t, peer.AddrOf("rtsp")).Play("live/cam?key=" + key); err != nil {
		t.Error(err)
	}

	awaitPrinted(t, peer, "access explain rtsp://any:"+key+"@host/live/cam", "admitted: play")

	runWithNotes(t, peer, "key", "revoke", key, "-yes")
	if _, err := io.Copy(io.Discard, client.Conn); err != nil {
		t.Errorf("the player outlives its key: %v", err)
	}

	seen := origin.rtsp.Requests() + peer.Log.String()
	if strings.Contains(seen, key) || strings.Contains(seen, base64.StdEncoding.EncodeToString([]byte(client.Login))) {
		t.Errorf("the origin or the log has the key:\n%s", seen)
	}
}
