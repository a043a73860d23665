//go:build full && linux

package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"srsx/test/kit/peertest"
	"srsx/test/kit/rtctest"
	"srsx/test/kit/waittest"
)

// usage has the keys of a hook's call, of a log line, and of the output of the manual's example.
type usage struct {
	Action, Stream, Viewer string
	UserAgent              string `json:"user_agent"`
	BytesIn                int    `json:"bytes_in"`
	BytesOut               int    `json:"bytes_out"`
	FromPeer               bool   `json:"from_peer"`
	Bytes                  int
	Hours                  float64
}

// usageHook records the calls of on_stop and on_unpublish.
type usageHook struct {
	mu    sync.Mutex
	calls []usage // guarded by mu
}

func (h *usageHook) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var call usage
	_ = json.NewDecoder(r.Body).Decode(&call) // a call that is not read is missed later
	h.mu.Lock()
	defer h.mu.Unlock()
	h.calls = append(h.calls, call)
	_, _ = io.WriteString(w, "0")
}

// sum returns the last call for a viewer, with the bytes of all.
func (h *usageHook) sum(viewer string) (sum usage) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, call := range h.calls {
		if call.Viewer == viewer && !call.FromPeer {
			call.BytesOut += sum.BytesOut
			sum = call
		}
	}
	return sum
}

// runUsageExample runs the program of docs/reference/usage.md on three logs, and returns its rows by viewer.
// A row for the sessions of peers is under "peers".
func runUsageExample(t *testing.T, logs ...string) map[string]usage {
	t.Helper()

	const page = "docs/reference/usage.md"
	program := samplesIn(t, page, "python")[0]
	command, _, _ := strings.Cut(strings.TrimPrefix(samplesIn(t, page, "console")[0], "$ "), "\n")

	dir := t.TempDir()
	for name, text := range map[string]string{"usage.py": program, "peer1.log": logs[0], "peer2.log": logs[1], "peer3.log": logs[2]} {
		err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600)
		if err != nil {
			t.Fatal(err)
		}
	}
	rows := make(map[string]usage)
	for line := range strings.Lines(peertest.Shell(t, dir, command)) {
		var row usage
		err := json.Unmarshal([]byte(line), &row)
		if err != nil {
			t.Fatalf("the example prints %q: %v", line, err)
		}
		if row.FromPeer {
			row.Viewer = "peers"
		}
		rows[row.Viewer] = row
	}
	return rows
}

// hlsViewer counts the bytes that it gets.
type hlsViewer struct {
	link  *url.URL // to request next
	bytes int
}

// fetch requests a link at a peer, and returns the last link in the response.
func (v *hlsViewer) fetch(t *testing.T, at *peertest.Peer, link *url.URL) *url.URL {
	t.Helper()
	link.Host = at.HTTP
	body := get(t, link.String())
	v.bytes += len(body)
	if !strings.HasPrefix(string(body), "#EXTM3U") {
		return nil
	}
	next, err := link.Parse(lastSegment(body))
	if err != nil {
		t.Fatal(err)
	}
	return next
}

// watch loads the media playlist at one peer, and its last segment at another.
func (v *hlsViewer) watch(t *testing.T, playlistAt, segmentAt *peertest.Peer) {
	t.Helper()
	next := v.fetch(t, playlistAt, v.link)
	if strings.HasSuffix(next.Path, ".m3u8") {
		v.link = next
		next = v.fetch(t, playlistAt, v.link)
	}
	v.fetch(t, segmentAt, next)
}

func TestLogsAndHooksTellWhoWatchedHowMuch(t *testing.T) {
	t.Parallel()
	hook := &usageHook{}
	server := httptest.NewServer(hook)
	t.Cleanup(server.Close)
	config := startStreamsOfAllKinds(t) + fmt.Sprintf("hooks: {on_stop: [%q], on_unpublish: [%[1]q], timeout: 20s}\n", server.URL)
	env := []string{"PROXY_VIEWER_PARAM=uid", "PROXY_GRACE_QUIT_TIMEOUT=100ms"}
	first := install(t, peertest.Options{Config: config, Env: env, Flags: []string{"-bootstrap-expect", "1"}})
	joins := []string{"-non-voter", "-retry-join", first.Gossip}
	second := peertest.Start(t, peertest.Options{Node: "peer2", Config: config, Env: env, Flags: joins})
	edge := peertest.Start(t, peertest.Options{Node: "edge", Config: config, Env: env, Flags: append([]string{"-role", "edge"}, joins...)})
	for _, p := range []*peertest.Peer{first.Peer, second, edge} {
		p.AwaitOrigins(t, 3)
	}

	agents := make(map[string]string) // by viewer
	for _, p := range []*peertest.Peer{second, edge} {
		for name, protocol := range viewerKinds(t, p) {
			if name == "WebSocket-FLV" && p != edge {
				continue // only an edge serves it
			}
			viewer := name + "-at-" + p.Node
			err := protocol.play("token=hunter2&uid=" + viewer)
			if err != nil {
				t.Fatalf("%s: %v", viewer, err)
			}
			agents[viewer] = map[string]string{"RTMP": "FMLE/3.0", "HLS": "Go-http", "HTTP-FLV": "Go-http", "WHEP": "Go-http"}[name]
		}
	}
	publishPattern(t, second.RTMP, "own?uid=studio")

	// Carol's offer goes to one peer, and her media through another.
	others := second.Metric(t, "srsx_sessions", `kind="whep"`)
	carol := rtctest.Play(t, rtctest.Dial{
		URL:    "http://" + first.API + strings.Replace(whep, "cam", "call", 1) + "&uid=carol",
		Header: http.Header{"User-Agent": {"Carol's"}}, Answer: rtctest.MediaAt(first.RTC, second.RTC),
	})
	waittest.Eventually(t, "media for Carol", func() bool { return len(carol.Received()) > 0 })
	waittest.Eventually(t, "Carol's session", func() bool { return second.Metric(t, "srsx_sessions", `kind="whep"`) > others })

	// These share an address and a user agent, use all three peers, and outlast a hot restart.
	awaitOK(t, "http://"+first.HTTP+"/live/cam.m3u8")
	viewers := map[string]*hlsViewer{"alice": {}, "Zoë B": {}}
	for id, v := range viewers {
		v.link = &url.URL{Scheme: "http", Path: "/live/cam.m3u8", RawQuery: "uid=" + url.PathEscape(id)}
		v.watch(t, first.Peer, first.Peer)
		v.watch(t, first.Peer, second)
	}
	former := first.restart(t)
	viewers["alice"].watch(t, first.Peer, first.Peer)
	viewers["Zoë B"].watch(t, edge, edge)

	for _, p := range []*peertest.Peer{edge, second} {
		p.Signal(t, syscall.SIGTERM)
		p.Code(t, waittest.Timeout)
	}
	err := syscall.Kill(first.pid, syscall.SIGTERM)
	if err != nil {
		t.Fatal(err)
	}
	waittest.Eventually(t, "the end of the first peer", func() bool { return !runs(first.pid) && !runs(former) })

	logs := []string{first.log(t), second.Output(), edge.Output()}
	lines := strings.Split(strings.Join(logs, "\n"), "\n")
	agents["carol"] = "Carol's"
	agents["studio"] = "FMLE/3.0"
	for viewer, agent := range agents {
		isLogged := slices.ContainsFunc(lines, func(line string) bool {
			var logged usage
			return json.Unmarshal([]byte(line), &logged) == nil && logged.Viewer == viewer && strings.HasPrefix(logged.UserAgent, agent)
		})
		call := hook.sum(viewer)
		if !isLogged || call.Action == "" || !strings.HasPrefix(call.UserAgent, agent) {
			t.Errorf("%s with %q: logged %v, and the hook got %+v", viewer, agent, isLogged, call)
		}
	}
	if call := hook.sum("studio"); call.Action != "on_unpublish" || call.BytesIn == 0 {
		t.Errorf("the hook got %+v; want on_unpublish with bytes", call)
	}
	if strings.Contains(strings.Join(logs, ""), "hunter2") {
		t.Error("a token is in the log")
	}

	rows := runUsageExample(t, logs...)
	for id, v := range viewers {
		if rows[id].Bytes != v.bytes || hook.sum(id).BytesOut != v.bytes || rows[id].Hours <= 0 || rows[id].Stream != "__defaultVhost__/live/cam" {
			t.Errorf("%s got %d bytes; the example says %+v, and the hook %d", id, v.bytes, rows[id], hook.sum(id).BytesOut)
		}
	}
	if rows["carol"].Bytes == 0 || rows["carol"].Bytes != hook.sum("carol").BytesOut {
		t.Errorf("carol: the example says %+v, and the hook %+v", rows["carol"], hook.sum("carol"))
	}
	if rows["peers"].Bytes == 0 {
		t.Error("the example does not list the edge's pulls apart")
	}
	if _, listed := rows["studio"]; listed {
		t.Error("the example counts a publisher as a viewer")
	}
}
