package main

import (
	"bytes"
	"io"
	"net/http"
	"strings"
	"testing"
)

func TestListenersAreNamedAtTheAddressThatReachesThem(t *testing.T) {
	for rtc, want := range map[string]string{"127.0.0.2:0": " 127.0.0.2 ", ":0": " 127.0.0.3 "} {
		p := startGuarded(t, "-rtc", rtc, "-api", "127.0.0.3:0")
		response, err := http.Post("http://"+p.api+"/live/mine/whip", "application/sdp", strings.NewReader(guardedSDP))
		if err != nil {
			t.Fatal(err)
		}
		answer, _ := io.ReadAll(response.Body)
		_ = response.Body.Close()
		if !bytes.Contains(answer, []byte(want)) {
			t.Errorf("-rtc %s: the answer is %q; want a candidate at%s", rtc, answer, want)
		}
		if ports := requireHTTP(t, http.StatusOK, http.MethodGet, p.system+"/console/ports.json", ""); !strings.Contains(ports, `"hosts":{"api":"127.0.0.3"}`) {
			t.Errorf("the console is told %s", ports)
		}
	}
}
