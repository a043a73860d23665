//go:build full

package e2e

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"srsx/test/kit/mediatest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

// When a server on the stream's path dies, the stream continues through another edge or at
// another origin. Viewers at a surviving edge see only a pause.
func TestEdgeViewersSurviveFailuresOnThePublishPath(t *testing.T) {
	t.Parallel()
	for name, kill := range map[string]func(t *testing.T, f edges){
		"origin": func(t *testing.T, f edges) {
			t.Helper()
			f.origins[f.proxy.Placements(t)["live/cam"].Origin].Kill()
		},
		"edge": func(_ *testing.T, f edges) { f.edges[0].Kill() },
	} {
		t.Run(name, func(t *testing.T) {
			f := startEdges(t)
			encoder := mediatest.NewPattern("cam")
			publishAnywhere(t, encoder, f.edges[0].RTMP, f.edges[1].RTMP)
			waittest.Within(t, 30*time.Second, "the stream", func() bool { return f.proxy.Placements(t)["live/cam"].Publishing })
			var viewers sync.WaitGroup
			defer viewers.Wait()
			watching := make(chan struct{}, 3)
			for kind, next := range map[string]tags{
				"RTMP": watchRTMP(t, f.edges[1], "cam"), "FLV": watchFLV(t, f.edges[1], "cam"), "WebSocket": watchWebSocket(t, f.edges[1], "cam"),
			} {
				viewers.Go(func() {
					err := readContinuous(next, 20)
					watching <- struct{}{}
					if err == nil {
						err = readPastOutage(next)
					}
					if err != nil {
						t.Errorf("%s: %v", kind, err)
					}
				})
			}
			for range cap(watching) {
				<-watching
			}
			kill(t, f)
			viewers.Wait()
			if err := follow(watchRTMP(t, f.edges[1], "cam"), "cam", 5); err != nil {
				t.Errorf("a later viewer: %v", err)
			}
		})
	}
}

// edges is two edges in front of a peer with two origins.
type edges struct {
	origins map[string]*origintest.Origin // by id
	proxy   *peertest.Peer
	edges   [2]*peertest.Peer
}

func startEdges(t *testing.T) edges {
	t.Helper()
	f := edges{origins: make(map[string]*origintest.Origin), proxy: peertest.Start(t, peertest.Options{Node: "proxy"})}
	for range 2 {
		origin := origintest.Start(t, origintest.Config{Register: f.proxy.Register(), Interval: time.Second})
		f.origins[origin.Server()] = origin
	}
	f.proxy.AwaitOrigins(t, len(f.origins))
	for i := range f.edges {
		f.edges[i] = startInFrontOf(t, peertest.Options{Node: fmt.Sprintf("edge%d", i+1), Flags: []string{"-role", "edge"}}, asUpstream(f.proxy))
	}
	return f
}

// publishAnywhere publishes a pattern at the first address that accepts it, until the test ends.
// Frames due during an outage are lost.
func publishAnywhere(t *testing.T, pattern *mediatest.Pattern, addrs ...string) {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	var sending sync.WaitGroup
	t.Cleanup(func() { stop(); sending.Wait() })
	sending.Go(func() {
		for try := 0; ctx.Err() == nil; try++ {
			c, err := mediatest.Dial(ctx, live(addrs[try%len(addrs)]))
			if err == nil {
				err = c.Publish("cam")
				if err == nil {
					_ = c.Send(ctx, pattern)
				}
				c.Close()
			}
			select {
			case <-ctx.Done():
			case <-time.After(reconnectAfter):
				pattern.Skip(reconnectAfter)
			}
		}
	})
}

// readPastOutage reads more frames than were in flight at an outage, and checks their order.
func readPastOutage(next tags) error {
	var last, at uint32
	for seen := 0; seen < 75; {
		tag, err := next()
		if err != nil {
			return fmt.Errorf("after %d frames: %w", seen, err)
		}
		_, number, ok := mediatest.PatternFrame(tag)
		if !ok {
			continue
		}
		if seen > 0 && (number <= last || tag.Timestamp <= at) {
			return fmt.Errorf("frame %d at %d follows %d at %d", number, tag.Timestamp, last, at)
		}
		last = number
		at = tag.Timestamp
		seen++
	}
	return nil
}
