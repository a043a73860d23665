//go:build full

package e2e

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"

	"srsx/test/kit/mediatest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/rtctest"
	"srsx/test/kit/srttest"
	"srsx/test/kit/waittest"
)

// startInFrontOf runs a peer in front of others, or of origins, by their addresses.
func startInFrontOf(t *testing.T, o peertest.Options, upstreams ...[2]string) *peertest.Peer {
	t.Helper()
	var conf strings.Builder
	conf.WriteString("origins:\n")
	for i, addr := range upstreams {
		fmt.Fprintf(&conf, "  - {id: up%d, address: 127.0.0.1, rtmp: [%q], http: [%q]}\n", i+1, addr[0], addr[1])
	}
	o.Config += conf.String()
	return peertest.Start(t, o)
}

// asUpstream returns a peer's RTMP and HTTP addresses.
func asUpstream(p *peertest.Peer) [2]string { return [2]string{p.RTMP, p.HTTP} }

// publishPattern publishes a numbered stream until the test ends.
func publishPattern(t *testing.T, rtmp, name string) {
	t.Helper()
	publishGroups(t, rtmp, name, 0)
}

// longGroup outlasts an upstream failover. The origin cannot resend a group of pictures that ended
// during the failover.
const longGroup = 200 // frames: 8 s

// publishGroups is publishPattern with so many frames in each group of pictures.
func publishGroups(t *testing.T, rtmp, name string, frames uint32) {
	t.Helper()
	c, err := mediatest.Dial(t.Context(), live(rtmp))
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Publish(name); err != nil {
		t.Fatal(err)
	}
	pattern := mediatest.NewPattern(name)
	pattern.Group = frames
	ctx, stop := context.WithCancel(t.Context())
	var sending sync.WaitGroup
	sending.Go(func() { _ = c.Send(ctx, pattern) })
	t.Cleanup(func() { stop(); sending.Wait() })
}

// tags is a stream as one viewer gets it.
type tags func() (mediatest.Tag, error)

// watchRTMP and watchFLV join a stream at a peer until the test ends.
func watchRTMP(t *testing.T, peer *peertest.Peer, name string) tags {
	t.Helper()
	c, err := mediatest.Dial(t.Context(), live(peer.RTMP))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	if err := c.Play(name); err != nil {
		t.Fatalf("play %s: %v", name, err)
	}
	return c.NextTag
}

func watchFLV(t *testing.T, peer *peertest.Peer, name string) tags {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute) // longer than any test of it takes
	t.Cleanup(cancel)
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+peer.HTTP+"/live/"+name+".flv", nil)
	if err != nil {
		t.Fatal(err)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = response.Body.Close() })
	f, err := mediatest.NewFLVReader(response.Body)
	if err != nil {
		t.Fatalf("GET %s = %d: %v", request.URL, response.StatusCode, err)
	}
	return f.Next
}

// watchWebSocket is watchFLV over a WebSocket.
func watchWebSocket(t *testing.T, peer *peertest.Peer, name string) tags {
	t.Helper()
	conn, ahead, _, err := ws.Dial(t.Context(), "ws://"+peer.HTTP+"/live/"+name+".flv")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	body := &frames{conn: conn, Reader: conn}
	if ahead != nil { // frames that came with the answer
		body.Reader = io.MultiReader(ahead, conn)
	}
	f, err := mediatest.NewFLVReader(body)
	if err != nil {
		t.Fatal(err)
	}
	return f.Next
}

// frames is the body that the frames of a WebSocket carry.
type frames struct {
	io.Reader // of the frames

	conn io.Writer
	rest []byte // of the present frame
}

func (f *frames) Read(b []byte) (n int, err error) {
	if len(f.rest) == 0 {
		f.rest, _, err = wsutil.ReadServerData(struct {
			io.Reader
			io.Writer
		}{f.Reader, f.conn})
		if err != nil {
			return 0, err
		}
	}
	n = copy(b, f.rest)
	f.rest = f.rest[n:]
	return n, nil
}

// follow expects metadata, both headers, a key frame, and then every later frame.
func follow(next tags, stream string, frames int) error {
	heads := make(map[uint8]bool)
	last := uint32(0)
	for seen := 0; seen < frames; {
		tag, err := next()
		if err != nil {
			return fmt.Errorf("after %d frames: %w", seen, err)
		}
		if tag.Header() || tag.Type == mediatest.TypeData {
			heads[tag.Type] = true
			continue
		}
		name, number, ok := mediatest.PatternFrame(tag)
		switch {
		case !ok || name != stream:
			return fmt.Errorf("got a frame of %q; want %q", name, stream)
		case seen == 0 && (!tag.Keyframe() || len(heads) != 3):
			return fmt.Errorf("starts with frame %d, key frame: %t, after %d of 3 headers", number, tag.Keyframe(), len(heads))
		case seen > 0 && number != last+1:
			return fmt.Errorf("frame %d follows %d", number, last)
		}
		last = number
		seen++
	}
	return nil
}

func TestEdgeFetchesAStreamOnceForAllItsViewers(t *testing.T) {
	t.Parallel()
	origin := origintest.Start(t, origintest.Config{})
	proxy := startInFrontOf(t, peertest.Options{}, [2]string{origin.RTMP(), origin.HTTP()})
	edge := startInFrontOf(t, peertest.Options{Node: "edge", Flags: []string{"-role", "edge"}}, asUpstream(proxy))
	publishPattern(t, edge.RTMP, "cam") // straight through to the origin
	if !origin.Publishing("live/cam") {
		t.Fatal("the stream published at the edge has not reached the origin")
	}
	var viewers sync.WaitGroup
	for range 5 {
		for _, watch := range []func(*testing.T, *peertest.Peer, string) tags{watchRTMP, watchFLV, watchWebSocket} {
			next := watch(t, edge, "cam")
			viewers.Go(func() {
				if err := follow(next, "cam", 60); err != nil {
					t.Error(err)
				}
			})
		}
	}
	viewers.Wait()
	for _, late := range []tags{watchRTMP(t, edge, "cam"), watchFLV(t, edge, "cam")} {
		if err := follow(late, "cam", 5); err != nil {
			t.Errorf("a late viewer: %v", err)
		}
	}
	if plays := len(origin.Seen("play")) + len(origin.Seen("http")); plays != 1 {
		t.Errorf("the origin was asked %d times for a stream with 17 viewers; want once", plays)
	}
	if got := edge.Metric(t, "srsx_sessions", `kind="pull"`); got != 1 {
		t.Errorf("%v pulls; want 1", got)
	}
	for name, test := range map[string]struct {
		peer *peertest.Peer
		want float64
	}{"edge": {edge, 1 + 6}, "proxy": {proxy, 2 + 1}} { // the edge keeps a connection for health checks
		waittest.Eventually(t, fmt.Sprintf("the %s counts %v RTMP connections", name, test.want), func() bool {
			return test.peer.Metric(t, "srsx_connections", `listener="rtmp"`) == test.want
		})
	}
}

// Viewers of an edge do not notice that a peer in front of the origin dies: they get
// every frame once.
func TestEdgeReplacesALostUpstream(t *testing.T) {
	t.Parallel()
	origin := origintest.Start(t, origintest.Config{})
	proxies := make(map[string]*peertest.Peer)
	var upstreams [][2]string
	for _, id := range []string{"up1", "up2"} {
		proxies[id] = startInFrontOf(t, peertest.Options{Node: id}, [2]string{origin.RTMP(), origin.HTTP()})
		upstreams = append(upstreams, asUpstream(proxies[id]))
	}
	edge := startInFrontOf(t, peertest.Options{Node: "edge", Flags: []string{"-role", "edge"}}, upstreams...)
	publishGroups(t, origin.RTMP(), "cam", longGroup)
	var viewers sync.WaitGroup
	for _, next := range []tags{watchRTMP(t, edge, "cam"), watchFLV(t, edge, "cam")} {
		if err := follow(next, "cam", 30); err != nil {
			t.Fatal(err)
		}
		viewers.Go(func() {
			if err := readContinuous(next, 200); err != nil {
				t.Error(err)
			}
		})
	}
	used := edge.Placements(t)["live/cam"].Origin
	proxies[used].Kill()
	viewers.Wait()
	if now := edge.Placements(t)["live/cam"].Origin; now == used {
		t.Errorf("the stream is still fetched from %s, which is dead", used)
	}
}

// readContinuous expects frames without gaps or duplicates, with advancing timestamps.
func readContinuous(next tags, frames int) error {
	var last uint32
	var at uint32
	for seen := 0; seen < frames; {
		tag, err := next()
		if err != nil {
			return fmt.Errorf("after %d frames: %w", seen, err)
		}
		_, number, ok := mediatest.PatternFrame(tag)
		if !ok {
			continue
		}
		if seen > 0 && (number != last+1 || tag.Timestamp != at+40) {
			return fmt.Errorf("frame %d at %d follows %d at %d", number, tag.Timestamp, last, at)
		}
		last = number
		at = tag.Timestamp
		seen++
	}
	return nil
}

// An upstream refusal reaches the viewer in its own protocol and costs one upstream request.
func TestEdgePassesOnARefusal(t *testing.T) {
	t.Parallel()
	missing := &origintest.Status{Code: "NetStream.Play.StreamNotFound", Description: "no such stream"}
	origin := origintest.Start(t, origintest.Config{Script: origintest.Script{RefusePlay: missing}})
	proxy := startInFrontOf(t, peertest.Options{}, [2]string{origin.RTMP(), origin.HTTP()})
	edge := startInFrontOf(t, peertest.Options{Node: "edge", Flags: []string{"-role", "edge"}}, asUpstream(proxy))
	c, err := mediatest.Dial(t.Context(), live(edge.RTMP))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	var status *mediatest.StatusError
	err = c.Play("cam")
	if !errors.As(err, &status) || status.Code != missing.Code || status.Description != missing.Description {
		t.Errorf("RTMP play = %v; want the origin's status", err)
	}
	if status := statusAt(t, "http://"+edge.HTTP+"/live/cam.flv"); status != http.StatusNotFound {
		t.Errorf("HTTP-FLV = %d; want 404", status)
	}
}

// Edges can be chained in tiers.
func TestEdgeFetchesFromAnotherEdge(t *testing.T) {
	t.Parallel()
	origin := origintest.Start(t, origintest.Config{})
	near := startInFrontOf(t, peertest.Options{Node: "near", Flags: []string{"-role", "edge"}}, [2]string{origin.RTMP(), origin.HTTP()})
	far := startInFrontOf(t, peertest.Options{Node: "far", Flags: []string{"-role", "edge"}}, asUpstream(near))
	publishPattern(t, far.RTMP, "cam")
	for name, next := range map[string]tags{
		"RTMP": watchRTMP(t, far, "cam"), "FLV": watchFLV(t, far, "cam"), "FLV on the way": watchFLV(t, near, "cam"),
	} {
		if err := follow(next, "cam", 30); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	if plays := len(origin.Seen("play")); plays != 1 {
		t.Errorf("the origin was asked %d times; want once", plays)
	}
}

func TestEdgesInARingRefuse(t *testing.T) {
	t.Parallel()
	ports := [2]*peertest.Ports{peertest.FreePorts(t), peertest.FreePorts(t)}
	var ring [2]*peertest.Peer
	for i := range ring {
		ring[i] = peertest.Start(t, peertest.Options{
			Node: fmt.Sprintf("edge%d", i), Flags: []string{"-role", "edge"}, Ports: ports[i],
			Config: asOrigins(&peertest.Peer{Node: "other", Ports: ports[1-i]}),
		})
	}
	for _, edge := range ring {
		for _, ext := range []string{".flv", ".m3u8"} {
			if status := statusAt(t, "http://"+edge.HTTP+"/live/cam"+ext); status != http.StatusLoopDetected {
				t.Errorf("%s = %d; want 508", ext, status)
			}
		}
		if c, err := rtctest.TryPlay(t, rtctest.Dial{URL: "http://" + edge.API + whep}); err == nil || c.Reply.Status != http.StatusLoopDetected {
			t.Errorf("WHEP = %d, %v; want 508", c.Reply.Status, err)
		}
		requireRejected(t, edge, srttest.Request("live/cam"), "loop")
	}
}

func statusAt(t *testing.T, url string) int {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	_ = response.Body.Close()
	return response.StatusCode
}

// ffmpeg decodes every format from an edge while its upstream dies. The group of pictures outlasts
// the failover; see longGroup.
func TestPlayersOfAnEdgeSeeNoUpstreamDie(t *testing.T) {
	t.Parallel()
	lal := startLAL(t, "lal1")
	proxies := make(map[string]*peertest.Peer)
	var upstreams [][2]string
	for _, id := range []string{"up1", "up2"} {
		proxies[id] = startInFrontOf(t, peertest.Options{Node: id}, [2]string{lal.rtmp, lal.http})
		upstreams = append(upstreams, asUpstream(proxies[id]))
	}
	edge := startInFrontOf(t, peertest.Options{Node: "edge", Flags: []string{"-role", "edge"}}, upstreams...)
	oneGOP.publish(t, "-f", "flv", "rtmp://"+lal.rtmp+"/lal/cam")
	awaitOK(t, "http://"+lal.http+"/lal/cam.flv")
	const seconds = 8
	var players sync.WaitGroup
	ts := "http://" + edge.HTTP + "/lal/cam.ts"
	for _, url := range []string{"rtmp://" + edge.RTMP + "/lal/cam", "http://" + edge.HTTP + "/lal/cam.flv", ts, ts} {
		players.Go(func() { oneGOP.requirePlays(t, url, seconds) })
	}
	waittest.Eventually(t, "four players, and one pull for each format", func() bool {
		return edge.Metric(t, "srsx_sessions", `direction="play"`) == 4+2 && edge.Metric(t, "srsx_media_bytes_total", `direction="out"`) > 100_000
	})
	waittest.Eventually(t, "the players of TS have media too", func() bool { return edge.Metric(t, "srsx_media_bytes_total", `kind="ts"`) > 0 })

	used := edge.Placements(t)["lal/cam"].Origin
	proxies[used].Kill()
	players.Wait()
	if now := edge.Placements(t)["lal/cam"].Origin; now == used {
		t.Errorf("the stream is still fetched from %s, which is dead", used)
	}
}
