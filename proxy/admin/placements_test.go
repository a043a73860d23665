package admin_test

import (
	"fmt"
	"strings"
	"testing"

	"srsx/lb"
)

func TestPlacementsAreListedInPages(t *testing.T) {
	a := start(t, nil)
	a.call("POST", "/api/v1/srs/register", heartbeat("v", "1", "10.0.0.5", "1935"), "10.0.0.5")
	for i := range 5 {
		stream := lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: fmt.Sprint("s", i)}
		if _, err := a.balancer.Acquire(t.Context(), lb.Want{Stream: stream}); err != nil {
			t.Fatal(err)
		}
	}
	for query, want := range map[string]string{
		"": "5 s0 s1 s2 s3 s4", "?start=1&count=2": "5 s1 s2", "?start=4&count=9": "5 s4", "?start=9": "5", "?count=0": "5",
		"?prefix=live/s3": "1 s3", "?prefix=__defaultVhost__/live/s4": "1 s4", "?origin=other": "0", "?origin=v&start=3": "5 s3 s4",
	} {
		_, body := a.call("GET", "/api/v1/placements"+query, "", "127.0.0.1")
		data, _ := body["data"].(map[string]any)
		shown := []string{fmt.Sprint(data["total"])}
		list, _ := data["placements"].([]any)
		for _, p := range list {
			if view, ok := p.(map[string]any); ok {
				shown = append(shown, fmt.Sprint(view["name"]))
			}
		}
		if got := strings.Join(shown, " "); got != want {
			t.Errorf("placements%s = %s; want %s", query, got, want)
		}
	}
}
