//go:build full

package e2e

import (
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"srsx/test/kit/origintest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/rtctest"
	"srsx/test/kit/srttest"
	"srsx/test/kit/waittest"
)

// edgeOf runs an edge in a cluster.
func edgeOf(t *testing.T, f *fleet) *peertest.Peer {
	t.Helper()
	return peertest.Start(t, peertest.Options{Node: "edge", Flags: []string{
		"-role", "edge", "-non-voter", "-retry-join", f.peers[0].Gossip + "," + f.peers[len(f.peers)/2].Gossip, peertest.Patient(),
	}})
}

// carrier returns the index of the peer that the edge pulls from; kind is the session kind.
func (f *fleet) carrier(t *testing.T, kind string) int {
	t.Helper()
	used := slices.IndexFunc(f.peers, func(p *peertest.Peer) bool {
		return p.Metric(t, "srsx_sessions", `direction="play",kind="`+kind+`"`) == 1
	})
	if used < 0 {
		t.Fatalf("%s: the stream does not come by a peer of the cluster", kind)
	}
	return used
}

// An edge in a cluster discovers the proxies, pulls from one, and fails over to another.
func TestEdgeOfAClusterFetchesFromItsProxies(t *testing.T) {
	t.Parallel()
	f := startFleet(t, 3)
	origin := origintest.Start(t, origintest.Config{Register: f.peers[0].Register(), Interval: time.Second})
	for _, p := range f.peers {
		p.AwaitOrigins(t, 1)
	}
	edge := edgeOf(t, f)
	edge.AwaitOrigins(t, 1)
	publishGroups(t, origin.RTMP(), "cam", longGroup)
	next := watchRTMP(t, edge, "cam")
	if err := follow(next, "cam", 30); err != nil {
		t.Fatal(err)
	}
	if err := follow(watchFLV(t, edge, "cam"), "cam", 5); err != nil {
		t.Fatal(err)
	}
	if plays := len(origin.Seen("play")); plays != 1 {
		t.Errorf("the origin was asked %d times; want once", plays)
	}
	requireListed(t, edge, map[string]string{
		"STREAM": "__defaultVhost__/live/cam", "KIND": "flv", "FROM": origin.Server(), "VIEWERS": "2", "HIT_RATIO": "0.5",
	})
	f.peers[f.carrier(t, "rtmp")].Kill()
	if err := readContinuous(next, 150); err != nil {
		t.Errorf("after the upstream peer died: %v", err)
	}
}

// Every peer applies every entry, so entries for pulls would cost edges times edges.
func TestPullOfAnEdgeWritesNothingToTheLog(t *testing.T) {
	t.Parallel()
	f := startFleet(t, 1, "-bootstrap-expect", "1") // so the only proxy has the publisher, and holds the stream
	register(t, f, "o")
	edge := edgeOf(t, f)
	edge.AwaitOrigins(t, 1)
	publishGroups(t, f.peers[0].RTMP, "cam", longGroup)
	applied := func() string {
		return string(regexp.MustCompile(`"applied":\d+`).Find(get(t, "http://"+edge.System+"/api/v1/placements?consistent")))
	}
	before := applied()
	if err := follow(watchRTMP(t, edge, "cam"), "cam", 75); err != nil {
		t.Fatal(err)
	}
	if after := applied(); after != before || before == "" {
		t.Errorf("the log has grown from %s to %s", before, after)
	}
}

// requireListed checks the `stream list` row of an edge's only stream, including a non-empty
// buffer.
func requireListed(t *testing.T, edge *peertest.Peer, want map[string]string) {
	t.Helper()
	out, _, _ := edge.CLI(t, "stream", "list")
	lines := strings.Split(strings.TrimSpace(out), "\n")
	if len(lines) != 2 {
		t.Fatalf("stream list shows other than one stream:\n%s", out)
	}
	names := strings.Fields(lines[0])
	values := strings.Fields(lines[1])
	shown := make(map[string]string)
	for i, name := range names[:min(len(names), len(values))] {
		shown[name] = values[i]
	}
	for column, value := range want {
		if shown[column] != value {
			t.Errorf("stream list: %s = %q; want %q", column, shown[column], value)
		}
	}
	if buffered, err := strconv.ParseFloat(shown["BUFFER"], 64); err != nil || buffered <= 0 {
		t.Errorf("stream list: BUFFER = %q; want the buffered bytes", shown["BUFFER"])
	}
}

// HLS fails over between proxies without a failed request. The proxy's hints route file names that
// do not identify their stream.
func TestEdgeOfAClusterFetchesHLSFromItsProxies(t *testing.T) {
	t.Parallel()
	f := startFleet(t, 3)
	origin := origintest.Start(t, origintest.Config{
		Register: f.peers[0].Register(), Interval: time.Second, Script: origintest.Script{HTTP: variants},
	})
	for _, p := range f.peers {
		p.AwaitOrigins(t, 1)
	}
	edge := edgeOf(t, f)
	edge.AwaitOrigins(t, 1)
	folder := "http://" + edge.HTTP + "/live/"
	master := lastSegment(get(t, folder+"cam.m3u8"))
	play := func() (segment string) {
		segment = lastSegment(get(t, folder+master)) // each fails the test unless it is answered
		if body := string(get(t, folder+"high/"+segment)); !strings.HasPrefix(segment, body) {
			t.Errorf("%s is %q", segment, body)
		}
		return segment
	}
	first := play()
	if opened := edge.Metric(t, "srsx_sessions_opened_total", `direction="play",kind="pull"`); opened != 1 {
		t.Errorf("the edge has opened %v sessions upstream; want 1", opened)
	}
	used := f.carrier(t, "hls")
	f.peers[used].Kill()
	waittest.Within(t, 30*time.Second, "new segments through another peer", func() bool { return play() != first })
	f.peers = slices.Delete(f.peers, used, used+1)
	f.carrier(t, "hls") // fails the test unless it is one of the others
	for stream := range edge.Placements(t) {
		if stream != "live/cam" {
			t.Errorf("%s is taken for a stream", stream)
		}
	}
	if seen := origin.Seen("http"); len(seen) == 0 || strings.Contains(seen[len(seen)-1].Request.URL.RawQuery, "srsx=") {
		t.Error("the origin sees hints of ours")
	}
}

// variants serves live/cam with one playlist per rendition and a new segment each second.
func variants(w http.ResponseWriter, r *http.Request) bool {
	switch r.URL.Path {
	case "/live/cam.m3u8":
		_, _ = io.WriteString(w, "#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=1\nlow/v.m3u8\n#EXT-X-STREAM-INF:BANDWIDTH=2\nhigh/v.m3u8\n")
	case "/live/high/v.m3u8":
		now := time.Now().Unix()
		_, _ = fmt.Fprintf(w, "#EXTM3U\n#EXT-X-TARGETDURATION:1\n#EXT-X-MEDIA-SEQUENCE:%d\n#EXTINF:1,\n%d.ts\n#EXTINF:1,\n%d.ts\n", now-1, now-1, now)
	default:
		segment, found := strings.CutPrefix(r.URL.Path, "/live/high/")
		if !found {
			return false
		}
		_, _ = io.WriteString(w, segment)
	}
	return true
}

// WebRTC and SRT fail over too, although no connection closes when a peer dies.
func TestEdgeOfAClusterFetchesDatagramsFromItsProxies(t *testing.T) {
	t.Parallel()
	overSRT := srttest.StartOrigin(t, srttest.OriginConfig{})
	f := startFleetOf(t, 3, peertest.Cluster{Config: srtOrigins(overSRT)})
	overRTC := rtctest.Start(t, rtctest.Config{Register: f.peers[0].Register()})
	edge := edgeOf(t, f)
	edge.AwaitOrigins(t, 2)
	rtctest.Publish(t, rtctest.Dial{URL: "http://" + overRTC.API() + whip})
	encodeSRT(t, overSRT.Addr(), srttest.Publish("live/film"))
	waittest.Eventually(t, "the film", func() bool { return overSRT.Publishing("live/film") })

	browser := rtctest.Play(t, rtctest.Dial{URL: "http://" + edge.API + whep})
	film := listen(t, edge, "live/film")
	for kind, received := range map[string]func() int{
		"whep": func() int { return len(browser.Received()) },
		"srt":  func() int { return int(film.Load()) },
	} {
		waittest.Eventually(t, kind+" at the edge", func() bool { return received() > 0 })
		used := f.carrier(t, kind)
		f.peers[used].Kill()
		before := received()
		waittest.Within(t, 30*time.Second, kind+" through another peer", func() bool {
			return received() > before+200
		})
		f.startAgain(t, used)
	}
}

// listen plays a path over SRT until the test ends and counts the messages.
func listen(t *testing.T, peer *peertest.Peer, path string) *atomic.Int64 {
	t.Helper()
	conn, err := srttest.CallBriefly(peer.SRT, srttest.Request(path), "")
	if err != nil {
		t.Fatal(err)
	}
	var messages atomic.Int64
	var reading sync.WaitGroup
	reading.Go(func() {
		b := make([]byte, 1500)
		for {
			if _, err := conn.Read(b); err != nil {
				return
			}
			messages.Add(1)
		}
	})
	t.Cleanup(func() { _ = conn.Close(); reading.Wait() })
	return &messages
}
