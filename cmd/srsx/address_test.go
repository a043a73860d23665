package main

import (
	"bytes"
	"io"
	"net/http"
	"regexp"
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
		if first := regexp.MustCompile(`a=candidate.*`).Find(answer); !bytes.Contains(first, []byte(want)) {
			t.Errorf("-rtc %s: the first candidate is %q; want%s", rtc, first, want)
		}
		if ports := requireHTTP(t, http.StatusOK, http.MethodGet, p.system+"/console/ports.json", ""); !strings.Contains(ports, `"hosts":{"api":"127.0.0.3"}`) {
			t.Errorf("the console is told %s", ports)
		}
	}
}
