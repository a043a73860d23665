package edge_test

import (
	"context"
	"errors"
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/proxy/gate/permits"
)

var cam = lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "cam"}

// startEdge runs an edge until the test ends. It needs a synctest bubble.
func startEdge(t *testing.T) (*edge.Edge, *upstream) {
	t.Helper()
	e, up, _ := startListedEdge(t)
	return e, up
}

// startListedEdge is startEdge, and also returns the list of pulls.
func startListedEdge(t *testing.T) (*edge.Edge, *upstream, *edge.Monitor) {
	t.Helper()
	return startBatchingEdge(t, 0)
}

func startBatchingEdge(t *testing.T, merge time.Duration) (*edge.Edge, *upstream, *edge.Monitor) {
	t.Helper()
	up := &upstream{ends: make(map[string]int)}
	monitor := &edge.Monitor{}
	e := edge.NewEdge(edge.Config{Opener: up, Source: source{up}, Monitor: monitor, Merge: merge})
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = e.Run(ctx) })
	t.Cleanup(func() { cancel(); running.Wait() })
	return e, up, monitor
}

func watch(t *testing.T, e *edge.Edge) *edge.Watcher {
	t.Helper()
	w, err := e.Watch(t.Context(), permits.Unguarded(), edge.Request{Stream: cam})
	if err != nil {
		t.Fatalf("Watch: %v", err)
	}
	return w
}

// frames returns the frames that a viewer has got, without the headers.
func frames(t *testing.T, w *edge.Watcher) []edge.Message {
	t.Helper()
	synctest.Wait()
	var got []edge.Message
	for _, m := range next(t, w.Viewer) {
		if m.Type == 9 && m.Data[1] == 1 {
			got = append(got, m)
		}
	}
	return got
}

func TestConcurrentViewersShareOnePull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, up := startEdge(t)
		var viewers, all sync.WaitGroup
		all.Add(1000)
		for range 1000 {
			viewers.Go(func() {
				w, err := e.Watch(t.Context(), permits.Unguarded(), edge.Request{Stream: cam})
				if err != nil {
					t.Error(err)
				}
				all.Done()
				all.Wait()
				w.Close()
			})
		}
		viewers.Wait()
		if sessions, _ := up.count(); sessions != 1 {
			t.Errorf("%d pulls; want 1", sessions)
		}
	})
}

func TestPullLingersAfterItsLastViewer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, up := startEdge(t)
		w := watch(t, e)
		up.last().send(0, 10, 0)
		frames(t, w)
		w.Close()
		up.last().flow(10, 235) // 9 s
		w = watch(t, e)
		if got := frames(t, w); len(got) != 10 {
			t.Errorf("a returning viewer gets %d frames; want the 10 that are there", len(got))
		}
		up.last().flow(235, 360)
		w.Close()
		up.last().flow(360, 585)
		if sessions, _ := up.count(); sessions != 1 || up.endings("") != 0 {
			t.Fatalf("%d pulls, %d of them ended; want the first to go on", sessions, up.endings(""))
		}
		time.Sleep(2 * time.Second)
		synctest.Wait()
		if up.endings("done") != 1 {
			t.Error("a pull without viewers is still open")
		}
		watch(t, e).Close()
		if sessions, _ := up.count(); sessions != 2 {
			t.Errorf("%d pulls; want a new one for a later viewer", sessions)
		}
	})
}

func TestPullDoesNotLingerWhileDraining(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, up, monitor := startListedEdge(t)
		w := watch(t, e)
		up.last().send(0, 10, 0)
		frames(t, w)
		monitor.Drain()
		synctest.Wait()
		if up.endings("") != 0 {
			t.Fatal("a pull with a viewer has ended")
		}
		w.Close()
		synctest.Wait()
		if up.endings("done") != 1 {
			t.Error("a pull lingers")
		}
	})
}

func TestRefusalIsCachedForASecond(t *testing.T) {
	refusal := errors.New("no such stream")
	synctest.Test(t, func(t *testing.T) {
		e, up := startEdge(t)
		up.refuse(refusal)
		for range 100 {
			if _, err := e.Watch(t.Context(), permits.Unguarded(), edge.Request{Stream: cam}); !errors.Is(err, refusal) {
				t.Fatalf("Watch = %v; want upstream's refusal", err)
			}
		}
		if _, asked := up.count(); asked != 1 {
			t.Errorf("upstream was asked %d times; want once", asked)
		}
		up.refuse(nil)
		time.Sleep(1100 * time.Millisecond)
		watch(t, e).Close()
	})
}

func TestCanceledViewerEndsPendingPull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, up := startEdge(t)
		up.wait = true
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := e.Watch(ctx, permits.Unguarded(), edge.Request{Stream: cam}); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("Watch = %v; want the viewer's own end", err)
		}
		synctest.Wait()
		if up.endings("done") != 1 {
			t.Error("an abandoned pull is still open")
		}
	})
}

func TestEndOfStreamEndsItsViewers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, up := startEdge(t)
		w := watch(t, e)
		defer w.Close()
		up.last().send(0, 5, 0)
		frames(t, w)
		up.last().end <- io.EOF
		if _, err := w.Next(t.Context()); !errors.Is(err, io.EOF) {
			t.Errorf("Next = %v; want io.EOF", err)
		}
	})
}

func TestLostUpstreamIsReplacedWithoutALostFrame(t *testing.T) {
	lost := errors.New("connection reset")
	for name, test := range map[string]struct {
		from, to int    // frames of the second feed
		clock    uint32 // of the second feed
		want     int    // the first frame that follows number 39
	}{
		"the same clock":               {25, 60, 0, 40},
		"another clock":                {25, 60, 77_000, 40},
		"a clock that restarts":        {25, 60, 1<<32 - 25*40, 40},
		"after a group that was lost":  {75, 90, 0, 75},
		"lost, and another clock":      {75, 90, 1 << 31, 75},
		"it starts before a key frame": {70, 90, 0, 75},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				e, up := startEdge(t)
				w := watch(t, e)
				defer w.Close()
				up.last().send(0, 40, 0)
				before := frames(t, w)
				up.last().end <- lost
				time.Sleep(time.Second)
				up.last().send(test.from, test.to, test.clock)
				synctest.Wait()
				got := next(t, w.Viewer)
				if first := numberOf(got[0]); first != test.want || len(got) != test.to-test.want {
					t.Fatalf("got %d frames from number %d; want all from %d on", len(got), first, test.want)
				}
				last := before[len(before)-1].Timestamp
				for _, m := range got {
					if gap := int32(m.Timestamp - last); gap <= 0 || gap > 36*40 {
						t.Fatalf("frame %d comes %d ms after the one before", numberOf(m), gap)
					}
					last = m.Timestamp
				}
				if up.endings(lost.Error()) != 1 {
					t.Error("the lost session has not ended with its reason")
				}
			})
		})
	}
}

// Any delay could lose frames for good.
func TestLostUpstreamIsReplacedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, up := startEdge(t)
		w := watch(t, e)
		defer w.Close()
		up.last().send(0, 5, 0)
		frames(t, w)
		time.Sleep(time.Second)
		for range 2 {
			up.last().end <- errors.New("connection reset")
			synctest.Wait()
		}
		if sessions, _ := up.count(); sessions != 2 {
			t.Errorf("%d sessions; want a second one, and no third in the same moment", sessions)
		}
	})
}

func TestViewersGetTheErrorWhenFailoverFails(t *testing.T) {
	for name, test := range map[string]struct {
		after func(*upstream)
		want  string
	}{
		"refused":                   {func(up *upstream) { up.refuse(errors.New("gone")) }, "gone"},
		"granted, but no media":     {func(*upstream) {}, "stream did not come back after upstream was lost"},
		"session ended by operator": {func(up *upstream) { up.cancels[0](proxy.ErrKicked) }, proxy.ErrKicked.Error()},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				e, up := startEdge(t)
				w := watch(t, e)
				defer w.Close()
				up.last().send(0, 5, 0)
				frames(t, w)
				test.after(up)
				select {
				case up.last().end <- errors.New("reset"):
				default:
				}
				started := time.Now()
				_, err := w.Next(t.Context())
				if err == nil || err.Error() != test.want {
					t.Errorf("Next = %v; want %q", err, test.want)
				}
				if took := time.Since(started); took > 12*time.Second {
					t.Errorf("viewers waited %v", took)
				}
			})
		})
	}
}

// An upstream that hangs closes no connection.
func TestSilentUpstreamIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, up := startEdge(t)
		w := watch(t, e)
		defer w.Close()
		up.last().send(0, 40, 0)
		frames(t, w)
		time.Sleep(5 * time.Second)
		up.last().send(25, 200, 0)
		if got := frames(t, w); numberOf(got[0]) != 40 || len(got) != 160 {
			t.Errorf("after the silence come %d frames from number %d; want all from 40 on", len(got), numberOf(got[0]))
		}
		if sessions, _ := up.count(); sessions != 2 {
			t.Errorf("%d sessions; want a second one", sessions)
		}
	})
}

// Behind a proxy, both connections reach the next origin, but not at the same moment. The old one may miss the key frame
// at which the new one starts.
func TestSilentUpstreamThatGoesOnIsKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, up := startEdge(t)
		up.origin = "a"
		up.spare = "a"
		w := watch(t, e)
		defer w.Close()

		old := up.last()
		old.send(0, 40, 0)
		frames(t, w)

		time.Sleep(6 * time.Second)
		second := up.last()
		if second == old {
			t.Fatal("the silence has caused no second connection")
		}

		go second.flow(200, 320)
		time.Sleep(40 * time.Millisecond)
		old.flow(201, 320)

		got := frames(t, w)
		for i := 1; i < len(got); i++ {
			if numberOf(got[i]) != numberOf(got[i-1])+1 {
				t.Fatalf("frame %d follows frame %d", numberOf(got[i]), numberOf(got[i-1]))
			}
		}
		if len(got) == 0 || numberOf(got[len(got)-1]) != 319 {
			t.Errorf("%d frames; want all up to number 319", len(got))
		}
	})
}

// Viewers stay while the encoder pauses, and reconnects back off.
func TestPausedStreamKeepsItsViewers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, up := startEdge(t)
		up.cached = 40 // upstream's cached group
		w := watch(t, e)
		defer w.Close()
		frames(t, w)
		time.Sleep(10*time.Minute + 30*time.Second) // between two reconnects
		if _, asked := up.count(); asked < 3 || asked > 20 {
			t.Errorf("upstream was asked %d times in ten minutes", asked)
		}
		up.last().send(40, 50, 0)
		if got := frames(t, w); len(got) != 10 || numberOf(got[0]) != 40 {
			t.Errorf("after the pause come %d frames from number %d; want the 10 from 40 on", len(got), numberOf(got[0]))
		}
	})
}

func TestStreamThatMovesIsFollowed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, up := startEdge(t)
		w := watch(t, e)
		defer w.Close()
		up.last().send(0, 40, 0)
		frames(t, w)
		up.cancels[0](proxy.ErrMoved)
		time.Sleep(time.Second)
		up.last().send(1000, 1010, 1<<32-1000*40) // another encoder
		if got := frames(t, w); len(got) != 10 {
			t.Errorf("%d frames after the move; want 10", len(got))
		}
	})
}

func TestShutdownEndsPullsAndViewers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		up := &upstream{ends: make(map[string]int)}
		e := edge.NewEdge(edge.Config{Opener: up, Source: source{up}})
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- e.Run(ctx) }()
		w := watch(t, e)
		defer w.Close()
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
		if _, err := w.Next(t.Context()); !errors.Is(err, proxy.ErrShutdown) {
			t.Errorf("Next = %v; want ErrShutdown", err)
		}
		if _, err := e.Watch(t.Context(), permits.Unguarded(), edge.Request{Stream: cam}); !errors.Is(err, proxy.ErrShutdown) {
			t.Errorf("Watch = %v; want ErrShutdown", err)
		}
	})
}
