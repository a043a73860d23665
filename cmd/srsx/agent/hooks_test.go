package agent_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/datarhei/gosrt/packet"

	"srsx/test/kit/agenttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/srttest"
	"srsx/test/kit/waittest"
)

// hookServer admits clients with ?pass=yes and counts its calls.
type hookServer struct {
	*httptest.Server
	mu    sync.Mutex
	calls map[string]int // by action and result
}

func startHookServer(t *testing.T) *hookServer {
	t.Helper()
	d := &hookServer{calls: make(map[string]int)}
	d.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var call struct{ Action, Param string }
		if err := json.NewDecoder(r.Body).Decode(&call); err != nil {
			t.Error(err)
		}
		code := 0
		if !strings.Contains(call.Param, "pass=yes") {
			code = 1
		}
		d.mu.Lock()
		d.calls[fmt.Sprint(call.Action, " ", code)]++
		d.mu.Unlock()
		_, _ = fmt.Fprintf(w, `{"code": %d}`, code)
	}))
	t.Cleanup(d.Close)
	return d
}

func (d *hookServer) count(call string) int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.calls[call]
}

func (d *hookServer) config() string {
	return fmt.Sprintf("hooks: {on_publish: [%q], on_play: [%[1]q], on_unpublish: [%[1]q], on_stop: [%[1]q], timeout: 20s}\n", d.URL)
}

// The hook is called once per client, and a refusal uses the client's protocol.
func TestHooksDecideForAllProtocols(t *testing.T) {
	t.Parallel()
	d := startHookServer(t)
	p := agenttest.Start(t, agenttest.Options{Config: d.config()})
	p.StartOrigin(t, origintest.Config{})

	if _, err := p.TryPublish(t, "cam"); agenttest.RefusalCode(err) != "NetStream.Publish.Rejected" || !strings.Contains(err.Error(), "not allowed") {
		t.Errorf("RTMP publisher without pass: %v", err)
	}
	if n := len(p.Placements(t)); n != 0 {
		t.Errorf("a refused client placed %d streams", n)
	}
	encoder := p.Publish(t, "cam?pass=yes")
	if err := p.PlayAs(t, "203.0.113.1", "cam"); agenttest.RefusalCode(err) != "NetStream.Play.Failed" {
		t.Errorf("RTMP player without pass: %v", err)
	}
	if err := p.PlayAs(t, "203.0.113.1", "cam?pass=yes"); err != nil {
		t.Errorf("RTMP player with pass: %v", err)
	}
	for _, path := range []string{"/live/cam.flv", "/live/cam.ts", "/live/cam.m3u8"} {
		if got := p.HTTPStatus(t, path); got != http.StatusForbidden {
			t.Errorf("GET %s without pass = %d; want 403", path, got)
		}
	}
	forbidden := packet.HandshakeType(2403) // SRT_REJX_FORBIDDEN behind URQ_FAILURE_TYPES
	if _, err := srttest.Call(p.AddrOf("srt"), srttest.Request("live/cam"), ""); err == nil || !strings.Contains(err.Error(), forbidden.String()) {
		t.Errorf("SRT caller without pass: %v; want %s", err, forbidden)
	}
	offer := "v=0\r\na=ice-ufrag:abcd\r\na=ice-pwd:0123456789012345678901\r\nm=video 9 UDP/TLS/RTP/SAVPF 96\r\n"
	response, err := keepAliveClient.Post("http://"+p.API+"/rtc/v1/whep/?app=live&stream=cam", "application/sdp", strings.NewReader(offer))
	if err != nil {
		t.Fatal(err)
	}
	_ = response.Body.Close()
	if response.StatusCode != http.StatusForbidden {
		t.Errorf("WHEP without pass = %d; want 403", response.StatusCode)
	}

	if d.count("on_unpublish 0") != 0 {
		t.Error("a connected publisher was reported as gone")
	}
	encoder.Stop()
	waittest.Eventually(t, "on_unpublish is called", func() bool { return d.count("on_unpublish 0") == 1 })
	if n := d.count("on_publish 0"); n != 1 {
		t.Errorf("the hook was asked %d times about the publisher; want once", n)
	}
}

// Only the first request calls the hook. Links in playlists lack the viewer's token, and may reach
// another peer.
func TestHookIsCalledOncePerHLSViewer(t *testing.T) {
	t.Parallel()
	d := startHookServer(t)
	p := agenttest.Start(t, agenttest.Options{Config: d.config()})
	p.StartOrigin(t, origintest.Config{})
	p.Publish(t, "cam?pass=yes")
	get := func(client, path string) (lastLine string) {
		t.Helper()
		r, err := http.NewRequest(http.MethodGet, "http://"+p.HTTP+path, http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("X-Forwarded-For", client)
		response, err := keepAliveClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		if err != nil || response.StatusCode != http.StatusOK {
			t.Fatalf("GET %s = %d, %v", path, response.StatusCode, err)
		}
		lines := strings.Split(strings.TrimSpace(string(body)), "\n")
		return lines[len(lines)-1]
	}
	media := get("203.0.113.1", "/live/cam.m3u8?pass=yes")
	segment := "/live/" + get("203.0.113.1", media)
	get("203.0.113.1", segment)
	get("203.0.113.2", segment) // as at another peer, or after a pause
	if n := d.count("on_play 0") + d.count("on_play 1"); n != 1 {
		t.Errorf("the hook was asked %d times about one viewer; want once", n)
	}
}

func TestReloadChangesHooks(t *testing.T) {
	t.Parallel()
	d := startHookServer(t)
	p := agenttest.Start(t, agenttest.Options{Config: d.config()})
	p.StartOrigin(t, origintest.Config{})
	if _, err := p.TryPublish(t, "cam"); err == nil {
		t.Fatal("publisher without pass is admitted")
	}
	p.ReloadWith(t, "log-level: info\n", "configuration reloaded")
	p.Publish(t, "cam")
}
