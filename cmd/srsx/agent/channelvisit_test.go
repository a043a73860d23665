package agent_test

import (
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"srsx/test/kit/agenttest"
	"srsx/test/kit/origintest"
)

func TestChannelOnDemandHidesAnEarlierVisit(t *testing.T) {
	t.Parallel()
	const (
		head    = "#EXTM3U\n#EXT-X-TARGETDURATION:2\n"
		earlier = head + "#EXTINF:2,\nold-0.ts\n#EXTINF:0.4,\nold-1.ts\n"
		live    = "#EXT-X-DISCONTINUITY\n#EXTINF:2,\nnew-a.ts\n#EXTINF:2,\nnew-b.ts\n"
	)

	for name, later := range map[string]string{"the origin appends": earlier + live, "the origin starts again": head + live} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var requests atomic.Int32
			serve := func(w http.ResponseWriter, r *http.Request) bool {
				if r.URL.Path != "/live/show.m3u8" {
					return false
				}
				text := later
				if requests.Add(1) <= 2 {
					text = earlier
				}
				_, _ = io.WriteString(w, text)
				return true
			}

			p := agenttest.Start(t, agenttest.Options{Config: "channels: [{name: live/show, inputs: [live/main], on_demand: true}]"})
			p.StartOrigin(t, origintest.Config{Script: origintest.Script{HTTP: serve}})
			p.Publish(t, "main")

			response, err := http.Get("http://" + p.AddrOf("http") + "/live/show.m3u8")
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = response.Body.Close() }()

			got, err := io.ReadAll(response.Body)
			if err != nil || strings.Contains(string(got), "\nold-") || strings.Count(string(got), "\nnew-") != 2 {
				t.Errorf("got %s, %v; want only the two new segments", got, err)
			}
		})
	}
}

func TestReloadWarnsOfAMissingSlate(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Config: showChannel})
	missing := filepath.Join(t.TempDir(), "missing.mp4")

	p.WriteConfig(t, fmt.Sprintf("channels: [{name: live/show, inputs: [live/main, {file: %q}]}]", missing))
	_, out, errs := p.Run("reload")
	requireTexts(t, "reload", out+errs, "missing.mp4", "no such file")
	requireTexts(t, "the log", fmt.Sprint(p.Logged("check the configuration")), "missing.mp4")
}
