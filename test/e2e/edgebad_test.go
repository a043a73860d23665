//go:build full

package e2e

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"srsx/test/kit/mediatest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

// edgeAt runs an edge in front of one origin.
func edgeAt(t *testing.T, origin *origintest.Origin, config string) *peertest.Peer {
	t.Helper()
	return startInFrontOf(t, peertest.Options{Node: "edge", Flags: []string{"-role", "edge"}, Config: config}, [2]string{origin.RTMP(), origin.HTTP()})
}

// unlimited is the configuration of a peer whose clients are all at one address.
const unlimited = "limits: {session_rate: -1, session_rate_per_client: -1, connection_rate_per_address: -1}\n"

// publisher sends tags that a test builds.
type publisher struct {
	*mediatest.Client

	t *testing.T
}

func publishAt(t *testing.T, rtmp, name string) publisher {
	t.Helper()
	c, err := mediatest.Dial(t.Context(), live(rtmp))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	err = c.Publish(name)
	if err != nil {
		t.Fatal(err)
	}
	return publisher{c, t}
}

func (p publisher) send(tags ...mediatest.Tag) {
	p.t.Helper()
	for _, tag := range tags {
		if err := p.WriteTag(tag); err != nil {
			p.t.Fatal(err)
		}
	}
}

// interFrame returns a non-key frame of the given size.
func interFrame(at uint32, size int) mediatest.Tag {
	return mediatest.Tag{Type: mediatest.TypeVideo, Timestamp: at, Data: append([]byte{0x27, 1, 0, 0, 0}, make([]byte, size)...)}
}

// sendGet opens a connection and sends an HTTP request for path.
func sendGet(ctx context.Context, peer *peertest.Peer, path string) (net.Conn, error) {
	conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", peer.HTTP)
	if err == nil {
		_, err = io.WriteString(conn, "GET "+path+" HTTP/1.1\r\nHost: "+peer.HTTP+"\r\n\r\n")
	}
	return conn, err
}

// A viewer that reads one byte a second is disconnected. Other viewers lose no frame.
func TestEdgeDisconnectsSlowViewers(t *testing.T) {
	t.Parallel()
	origin := origintest.Start(t, origintest.Config{})
	edge := edgeAt(t, origin, "")
	encoder := publishAt(t, origin.RTMP(), "cam")
	pattern := mediatest.NewPattern("cam")
	encoder.send(pattern.Head()...)
	encoder.send(pattern.Next())
	good := watchFLV(t, edge, "cam")
	slow, err := sendGet(t.Context(), edge, "/live/cam.flv")
	if err != nil {
		t.Fatal(err)
	}
	defer slow.Close()
	err = slow.(*net.TCPConn).SetReadBuffer(4096) //nolint:errcheck // the type is known
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	var others sync.WaitGroup
	defer others.Wait()
	defer stop()
	others.Go(func() {
		for second := time.NewTicker(time.Second); ; {
			select {
			case <-ctx.Done():
				return
			case <-second.C:
				_, _ = slow.Read(make([]byte, 1))
			}
		}
	})
	others.Go(func() {
		for pace := time.NewTicker(40 * time.Millisecond); ctx.Err() == nil; <-pace.C {
			frame := pattern.Next()
			encoder.send(frame, interFrame(frame.Timestamp, 200_000))
		}
	})
	watched := make(chan error, 1)
	go func() { watched <- readContinuous(good, 500) }()
	waittest.Within(t, time.Minute, "the slow viewer is cut off", func() bool {
		return slices.ContainsFunc(strings.Split(edge.Output(), "\n"), func(line string) bool {
			return strings.Contains(line, slow.LocalAddr().String()) && strings.Contains(line, "client reads too slowly")
		})
	})
	err = <-watched
	if err != nil {
		t.Errorf("the other viewer: %v", err)
	}
}

func TestEdgeCleansUpAfterManyViewers(t *testing.T) {
	t.Parallel()
	heavy(t)
	origin := origintest.Start(t, origintest.Config{})
	edge := edgeAt(t, origin, unlimited)
	publishPattern(t, origin.RTMP(), "cam")
	stays := watchRTMP(t, edge, "cam")
	if err := follow(stays, "cam", 10); err != nil {
		t.Fatal(err)
	}
	watched := make(chan error, 1)
	go func() { watched <- readContinuous(stays, 100) }()
	footprint := edge.Footprint(t)
	var left atomic.Int64
	left.Store(int64(crowdSize(2_000, 10_000)))
	var viewers sync.WaitGroup
	for range 32 {
		viewers.Go(func() {
			for n := left.Add(-1); n >= 0; n = left.Add(-1) {
				if err := visit(t.Context(), edge, int(n)); err != nil {
					t.Errorf("viewer %d: %v", n, err)
					return
				}
			}
		})
	}
	viewers.Wait()
	if err := <-watched; err != nil {
		t.Errorf("the remaining viewer: %v", err)
	}
	edge.RequireBaseline(t, footprint)
	if plays := len(origin.Seen("play")); plays != 1 {
		t.Errorf("the origin was asked %d times; want once", plays)
	}
}

// visit connects a viewer and disconnects it, sometimes before the response.
func visit(ctx context.Context, edge *peertest.Peer, n int) error {
	conn, err := sendGet(ctx, edge, "/live/cam.flv")
	if err != nil {
		return err
	}
	defer conn.Close()
	if n%3 == 0 {
		return nil
	}
	response, err := http.ReadResponse(bufio.NewReader(conn), nil) //nolint:bodyclose // Close would drain the endless body
	if err != nil {
		return err
	}
	if response.StatusCode != http.StatusOK {
		return errors.New(response.Status)
	}
	_, err = io.ReadFull(response.Body, make([]byte, 100))
	return err
}

// Requests for unknown streams are rate-limited towards the upstream and leave no state.
func TestEdgeForgetsManyNamesThatDoNotExist(t *testing.T) {
	t.Parallel()
	heavy(t)
	missing := &origintest.Status{Code: "NetStream.Play.StreamNotFound", Description: "no such stream"}
	origin := origintest.Start(t, origintest.Config{Script: origintest.Script{RefusePlay: missing}})
	edge := edgeAt(t, origin, "trusted: 192.0.2.1\nlimits: {placement_rate_per_client: 50, session_rate: -1, session_rate_per_client: -1}\n")
	footprint := edge.Footprint(t)
	const clients = 256 // slightly more than the limiter queues
	client := http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: clients}}
	began := time.Now()
	var left atomic.Int64
	left.Store(int64(crowdSize(10_000, 100_000)))
	var asking sync.WaitGroup
	for range clients {
		asking.Go(func() {
			for n := left.Add(-1); n >= 0; n = left.Add(-1) {
				ext := []string{".flv", ".ts", ".m3u8"}[n%3]
				response, err := client.Get(fmt.Sprintf("http://%s/live/name%d%s", edge.HTTP, n, ext))
				if err != nil {
					t.Error(err)
					return
				}
				_, _ = io.Copy(io.Discard, response.Body)
				_ = response.Body.Close()
				if status := response.StatusCode; status != http.StatusNotFound && status != http.StatusTooManyRequests {
					t.Errorf("name %d = %d; want 404 or 429", n, status)
					return
				}
			}
		})
	}
	asking.Wait()
	client.CloseIdleConnections()
	const burst, perSecond = 500, 50 // new streams of one client
	most := burst + perSecond*int(time.Since(began).Seconds()+1)
	if asked := len(origin.Seen("play")) + len(origin.Seen("http")); asked > most {
		t.Errorf("the origin was asked %d times in %s; want %d at the most", asked, time.Since(began), most)
	}
	edge.RequireBaseline(t, footprint)
}

// The edge repairs or waits out encoder faults. Viewers get decodable frames with advancing
// timestamps.
func TestEdgeToleratesEncoderFaults(t *testing.T) {
	t.Parallel()
	origin := origintest.Start(t, origintest.Config{})
	edge := edgeAt(t, origin, "")

	t.Run("no key frame", func(t *testing.T) {
		encoder := publishAt(t, origin.RTMP(), "keyless")
		pattern := mediatest.NewPattern("keyless")
		encoder.send(pattern.Head()...)
		pattern.Next()
		viewer := watchFLV(t, edge, "keyless")
		for range 24 {
			encoder.send(pattern.Next())
		}
		for range 10 {
			encoder.send(pattern.Next())
		}
		if err := follow(viewer, "keyless", 10); err != nil { // which wants the key frame first
			t.Error(err)
		}
	})
	t.Run("clock that jumps", func(t *testing.T) {
		encoder := publishAt(t, origin.RTMP(), "jumps")
		pattern := mediatest.NewPattern("jumps")
		encoder.send(pattern.Head()...)
		viewer := watchFLV(t, edge, "jumps")
		for _, jump := range []uint32{0, 3_600_000, 100, 1<<32 - 7000} {
			for range 50 {
				frame := pattern.Next()
				frame.Timestamp += jump
				encoder.send(frame)
			}
		}
		if err := readContinuous(viewer, 200); err != nil {
			t.Error(err)
		}
	})
	t.Run("another codec in mid-stream", func(t *testing.T) {
		const atLevel = 8 // in a sequence header
		encoder := publishAt(t, origin.RTMP(), "codecs")
		pattern := mediatest.NewPattern("codecs")
		encoder.send(pattern.Head()...)
		encoder.send(pattern.Next())
		early := watchFLV(t, edge, "codecs")
		other := pattern.Head()[1]
		other.Data = append([]byte(nil), other.Data...)
		other.Data[atLevel] = 0x28 // level 4 from here on
		encoder.send(other, pattern.Next())
		for name, viewer := range map[string]tags{"early": early, "late": watchFLV(t, edge, "codecs")} {
			level := byte(0)
			for number := uint32(0); number < 1; {
				tag, err := viewer()
				if err != nil {
					t.Fatalf("the %s viewer: %v", name, err)
				}
				if tag.Type == mediatest.TypeVideo && tag.Header() {
					level = tag.Data[atLevel]
				}
				if _, n, ok := mediatest.PatternFrame(tag); ok {
					if want := []byte{0x1e, 0x28}[n]; level != want {
						t.Errorf("the %s viewer gets frame %d with a header of level %#x; want %#x", name, n, level, want)
					}
					number = n
				}
			}
		}
	})
	t.Run("group without an end", func(t *testing.T) {
		const room, size = 16 << 20, 500_000 // bytes of the buffer and of one frame
		encoder := publishAt(t, origin.RTMP(), "endless")
		pattern := mediatest.NewPattern("endless")
		encoder.send(pattern.Head()...)
		encoder.send(pattern.Next())
		viewer := watchFLV(t, edge, "endless")
		before := edge.Footprint(t)
		for n := range uint32(100) {
			encoder.send(interFrame(40*n, size))
			for got := 0; got < size; { // at the viewer's pace
				tag, err := viewer()
				if err != nil {
					t.Fatal(err)
				}
				got = len(tag.Data)
			}
			if buffered := edge.Metric(t, "srsx_edge_buffer_bytes", `kind="flv"`); buffered > room {
				t.Fatalf("%.0f bytes are buffered; want %d at the most", buffered, room)
			}
		}
		if after := edge.Footprint(t); after.Heap > before.Heap+2*room {
			t.Errorf("the edge takes %.0f bytes, before %.0f", after.Heap, before.Heap)
		}
	})
}
