//go:build full

package e2e

import (
	"io"
	"net/http"
	"testing"
	"time"

	"srsx/test/kit/origintest"
)

func TestEdgeServesFLVAsSRSDoes(t *testing.T) {
	t.Parallel()
	const recording = "cam.1700000000000"
	origin := origintest.Start(t, origintest.Config{Script: origintest.Script{HTTP: func(w http.ResponseWriter, _ *http.Request) bool {
		_, _ = io.WriteString(w, "saved")
		return true
	}}})
	edge := edgeAt(t, origin, "")
	for _, name := range []string{"cam", "caf%C3%A9", "th\u00e9"} {
		publishPattern(t, origin.RTMP(), name)
	}
	const videoOnly = "FLV\x01\x01"
	client := http.Client{Timeout: time.Minute, Transport: &http.Transport{DisableKeepAlives: true}}
	for name, want := range map[string]string{"cam": videoOnly, "caf%C3%A9": videoOnly, "th%C3%A9": videoOnly, recording: "saved"} {
		response, err := client.Get("http://" + edge.HTTP + "/live/" + name + ".flv")
		if err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(io.LimitReader(response.Body, int64(len(want))))
		_ = response.Body.Close()
		if string(got) != want {
			t.Errorf("%s begins with %q, %v; want %q", name, got, err, want)
		}
	}
	origin.Behave(origintest.Script{DenyPlay: true})
	before := len(origin.Seen("play"))
	if response, err := client.Get("http://" + edge.HTTP + "/live/denied.flv"); err == nil {
		_, _ = io.Copy(io.Discard, response.Body)
		_ = response.Body.Close()
	}
	if asked := len(origin.Seen("play")) - before; asked != 2 {
		t.Errorf("a refusing origin was asked %d times; want once for all viewers, and once for this one", asked)
	}
}
