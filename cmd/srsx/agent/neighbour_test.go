package agent_test

import (
	"cmp"
	"fmt"
	"html"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"

	"srsx/test/kit/agenttest"
	"srsx/test/kit/httpporttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/waittest"
)

// roomFiles has the playlists of live/room, once isWritten is closed. Any other file is media.
func roomFiles(isWritten <-chan struct{}) http.HandlerFunc {
	playlists := map[string]string{
		"/live/room.m3u8": "#EXTM3U\n#EXT-X-TARGETDURATION:2\n#EXT-X-MAP:URI=\"room-init.mp4\"\n#EXT-X-KEY:METHOD=AES-128,URI=\"room-0.key\"\n" +
			"#EXTINF:2,\nroom-0.ts\n#EXTINF:2,\nhttp://cdn.example/edge/live/room-1.ts\n",
		"/live/room.mpd": `<MPD type="dynamic" availabilityStartTime="2030-01-01T00:00:00Z"><BaseURL>room/</BaseURL><Period><AdaptationSet><Representation>` +
			`<SegmentTemplate initialization="video-init.mp4" media="video-$Number$.m4s"><SegmentTimeline><S d="2" r="1"/></SegmentTimeline></SegmentTemplate>` +
			`</Representation></AdaptationSet></Period></MPD>`,
	}

	return func(w http.ResponseWriter, r *http.Request) {
		select {
		case <-isWritten:
			w.Header().Set("Content-Length", strconv.Itoa(len(cmp.Or(playlists[r.URL.Path], "media"))))
			_, _ = io.WriteString(w, cmp.Or(playlists[r.URL.Path], "media"))
		default:
			http.NotFound(w, r)
		}
	}
}

// startOneTimeHook admits each token once, and an edge's always.
func startOneTimeHook(t *testing.T) (config string) {
	t.Helper()

	var spent sync.Map

	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		call, _ := io.ReadAll(r.Body)
		token := regexp.MustCompile(`token=\w+`).FindString(string(call))

		if _, isSpent := spent.LoadOrStore(token, true); token == "" || (isSpent && token != "token=edge") {
			w.WriteHeader(http.StatusForbidden)
		}

		_, _ = io.WriteString(w, "0")
	}))
	t.Cleanup(hook.Close)

	return fmt.Sprintf("hooks: {on_play: [%q]}\n", hook.URL)
}

// startFront returns the peer that viewers ask in a layout.
func startFront(t *testing.T, layout string, proxy *agenttest.Peer, config string) *agenttest.Peer {
	t.Helper()

	upstream := fmt.Sprintf("origins: [{id: up, kind: srsx, rtmp: %q, http: %q}]\n", proxy.RTMP, proxy.HTTP)

	switch layout {
	case "edge with a token":
		edge, _ := addEdge(t, proxy, "paris")
		waittest.Eventually(t, "the edge is linked", func() bool { return len(edge.Logged("linked to upstream")) > 0 })

		return edge
	case "edge with its own guard":
		return agenttest.Start(t, agenttest.Options{Flags: []string{"-role", "edge", "-upstream-query", "token=edge"}, Config: upstream + config})
	case "edge without a guard":
		return agenttest.Start(t, agenttest.Options{Flags: []string{"-role", "edge"}, Config: upstream})
	case "second proxy":
		return agenttest.Start(t, agenttest.Options{Config: upstream})
	default:
		return proxy
	}
}

var listedFile = regexp.MustCompile(`(?m)(?:URI="|media="|initialization="|^)([^#<"\n][^"\n]*)`)

// filesOf returns the addresses in a playlist or a manifest of roomFiles, as a peer gets them.
func filesOf(text string) (files []string) {
	folder := "/live/"
	if strings.HasPrefix(text, "<MPD") {
		folder = "/live/room/"
	}

	for _, found := range listedFile.FindAllStringSubmatch(text, -1) {
		uri := strings.NewReplacer("$Number$", "1", "http://cdn.example/edge/live/", "").Replace(html.UnescapeString(found[1]))
		files = append(files, folder+uri)
	}

	return files
}

func TestNeighbourOfAGuestGetsNoFile(t *testing.T) {
	t.Parallel()

	for guard, layouts := range map[string][]string{
		"rule":       {"proxy", "both", "edge with a token", "edge with its own guard", "edge without a guard", "second proxy"},
		"hook":       {"proxy", "both", "edge with a token", "edge with its own guard", "edge without a guard", "second proxy"},
		"stream key": {"proxy", "both", "edge with a token"},
	} {
		for _, layout := range layouts {
			t.Run(guard+" at "+layout, func(t *testing.T) {
				t.Parallel()
				testNeighbour(t, guard, layout)
			})
		}
	}
}

func testNeighbour(t *testing.T, guard, layout string) {
	t.Helper()

	var options agenttest.Options
	if layout == "both" {
		options.Flags = []string{"-role", "both"}
	}

	switch guard {
	case "rule":
		options.Config = "access: {play: [{keys: [k3y]}]}\n"
	case "hook":
		options.Config = startOneTimeHook(t)
	}

	proxy := agenttest.Start(t, options)
	isWritten := make(chan struct{})
	proxy.StartOrigin(t, origintest.Config{Script: httpporttest.Answer(roomFiles(isWritten))})

	key := "k3y"
	if guard == "stream key" {
		key = createKey(t, proxy, "live/room", "-play").Secret
	}

	proxy.Publish(t, "room")
	close(isWritten)

	front := startFront(t, layout, proxy, options.Config)
	client := newClient(t, nil)
	get := func(file string) (status, body string) {
		status, body, _ = strings.Cut(answerTo(t, client, http.MethodGet, "http://"+front.HTTP+file, ""), " ")
		return status, body
	}

	for format, count := range map[string]int{"m3u8": 4, "mpd": 2} {
		var files []string

		waittest.Eventually(t, "the guest gets room."+format, func() bool {
			status, text := get("/live/room." + format + "?key=" + key + "&token=" + format)
			files = filesOf(text)

			return status == "200"
		})

		if len(files) != count || strings.Contains(strings.Join(files, " "), "token=edge") {
			t.Fatalf("room.%s lists %q; want %d files, without the edge's token", format, files, count)
		}

		for _, file := range files {
			if status, body := get(file); body != "media" {
				t.Errorf("the guest gets %s %s for %s", status, body, file)
			}

			plain, _, _ := strings.Cut(file, "?")
			for _, guess := range []string{plain, plain + "?key=wrong", plain + "?srsx=wrong", "/live/room." + format} {
				if status, _ := get(guess); status == "200" {
					t.Errorf("its neighbour gets %s", guess)
				}
			}
		}
	}
}
