package edge_test

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/proxy/gate/permits"
)

func TestCloseBeforeMediaIsARefusal(t *testing.T) {
	for hook, questions := range map[time.Duration]int{time.Millisecond: 1, 3 * time.Second: 1, 20 * time.Second: 2} {
		synctest.Test(t, func(t *testing.T) {
			e, up := startEdge(t)
			go func() {
				for range questions {
					time.Sleep(hook)
					up.last().end <- errors.New("closed")
				}
			}()
			began := time.Now()
			for range 3 { // the later viewers get the cached refusal
				w, err := e.Watch(t.Context(), permits.Unguarded(), edge.Request{Stream: cam})
				if err == nil && hook > time.Second {
					_, err = w.Next(t.Context())
					w.Close()
				}
				if !errors.Is(err, proxy.ErrRefused) {
					t.Fatalf("hook of %v: got %v; want a refusal", hook, err)
				}
			}
			if _, asked := up.count(); asked != questions || time.Since(began) != time.Duration(questions)*hook {
				t.Errorf("hook of %v: asked %d times in %v; want %d", hook, asked, time.Since(began), questions)
			}
		})
	}
}

func onVHost(n int) edge.Request {
	req := edge.Request{Stream: cam, Upstream: cam}
	req.Upstream.VHost = fmt.Sprintf("v%d.example", n)
	return req
}

func TestUnlistedVHostsAreKeptApartAndBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, up, monitor := startListedEdge(t)
		const cached = 16
		up.alive = true
		for n := range cached + 2 {
			w, err := e.Watch(t.Context(), permits.Unguarded(), onVHost(n))
			if err != nil {
				t.Fatal(err)
			}
			up.last().send(n*group, n*group+1, 0)
			if got := frames(t, w); len(got) != 1 || numberOf(got[0]) != n*group {
				t.Errorf("vhost %d got %v", n, got)
			}
			w.Close()
		}
		if open := len(monitor.Pulls()); open != cached {
			t.Errorf("%d pulls linger; want %d", open, cached)
		}
	})
}

func TestEitherReadingPlays(t *testing.T) {
	for published := range 2 {
		synctest.Test(t, func(t *testing.T) {
			e, up, monitor := startListedEdge(t)
			time.AfterFunc(time.Minute, func() {
				up.mu.Lock()
				defer up.mu.Unlock()
				up.feeds[published].send(0, 5, 0)
			})
			for range 2 {
				w, err := e.WatchEither(t.Context(), permits.Unguarded(), onVHost(0), onVHost(1))
				if err != nil || len(frames(t, w)) != 5 {
					t.Fatalf("reading %d does not play: %v", published, err)
				}
				w.Close()
			}
			if _, asked := up.count(); asked != 2 || len(monitor.Pulls()) != 1 {
				t.Errorf("asked %d times, pulls %v; want one question for each reading and one pull", asked, monitor.Pulls())
			}
		})
	}
}
