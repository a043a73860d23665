package agent_test

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"srsx/test/kit/agenttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/waittest"
)

func TestOriginListShowsKindAndVersion(t *testing.T) {
	t.Parallel()
	o := origintest.Start(t, origintest.Config{})
	upstream := agenttest.Start(t, agenttest.Options{})
	p := agenttest.Start(t, agenttest.Options{Config: fmt.Sprintf(
		"origins: [{id: a, rtmp: [%[1]q], api: [%[2]q]}, {id: b, rtmp: [%[1]q], api: [%[2]q], kind: MediaMTX}, {id: c, rtmp: [%[3]q]}]",
		o.RTMP(), o.API(), upstream.RTMP)})
	waittest.Eventually(t, "the short list has the kinds", func() bool {
		list := p.MustRun(t, "origin", "list", "-format", "short")
		return strings.Contains(list, " srs 7.0.18 ") && strings.Contains(list, " mediamtx ") && strings.Contains(list, " srsx ")
	})
	if list := p.MustRun(t, "origin", "list", "-format", "json"); !strings.Contains(strings.ReplaceAll(list, " ", ""), `"version":"7.0.18"`) {
		t.Errorf("JSON = %s; want the version", list)
	}
}

func TestTcURLPortLetsTheTranscoderFindItsOrigin(t *testing.T) {
	t.Parallel()
	o := origintest.Start(t, origintest.Config{Transcode: true})
	_, port, _ := net.SplitHostPort(o.RTMP())
	p := agenttest.Start(t, agenttest.Options{Config: fmt.Sprintf("origins: [{id: a, rtmp: [%q], tcurl_port: %s}]", o.RTMP(), port)})
	p.Publish(t, "cam")
	waittest.Eventually(t, "the transcoder publishes", func() bool { return o.Publishing("live/cam_ff") })
	if _, placed := p.Placements(t)["live/cam_ff"]; placed {
		t.Error("the transcoder came through the peer; want it at the origin's own port")
	}
}

func TestAMissingFormatNamesItsSetting(t *testing.T) {
	t.Parallel()
	var hasFLV atomic.Bool
	p := agenttest.Start(t, agenttest.Options{})
	p.StartOrigin(t, origintest.Config{Script: origintest.Script{HTTP: func(w http.ResponseWriter, r *http.Request) bool {
		isServed := hasFLV.Load() && strings.HasSuffix(r.URL.Path, ".flv")
		if !isServed {
			http.NotFound(w, r)
			return true
		}

		_ = http.NewResponseController(w).Flush() // a live body has no length
		return true
	}}})
	p.Publish(t, "cam")
	get := func(path string) string {
		r, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+p.HTTP+path, http.NoBody)
		response, err := keepAliveClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		body, _ := io.ReadAll(response.Body)
		return fmt.Sprint(response.StatusCode, " ", string(body))
	}
	doctorNamesIt := func() bool {
		_, stdout, _ := p.Run("doctor", "-format", "json")
		return strings.Contains(stdout, "[stream].ts")
	}

	if got := get("/live/other.ts"); strings.Contains(got, "http_remux") || doctorNamesIt() {
		t.Errorf("a stream that does not exist: %s; want no advice, also from doctor", got)
	}
	if got := get("/live/cam.ts"); !strings.HasPrefix(got, "404") || !strings.Contains(got, "http_remux") || !doctorNamesIt() {
		t.Errorf("a live stream: %s; want the setting, also from doctor", got)
	}
	hasFLV.Store(true)
	if got := get("/live/cam.ts"); !strings.HasPrefix(got, "200") || doctorNamesIt() {
		t.Errorf("with FLV: %s; want the stream, and no more advice", got)
	}
	if got := get("/live/other.ts"); !strings.HasPrefix(got, "404") {
		t.Errorf("a stream that does not exist: %s; want 404, since SRS would wait for it by FLV", got)
	}
}
