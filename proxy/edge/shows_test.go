package edge_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/test/kit/routertest"
)

// showFromNow returns the text of a show that begins now.
func showFromNow() string { return fmt.Sprintf("ab.%x", 1<<48+time.Now().UnixMilli()) }

func watchShow(t *testing.T, e *edge.Edge, show string) *edge.Watcher {
	t.Helper()

	w, err := e.Watch(t.Context(), routertest.Permit(cam, show), edge.Request{Stream: cam})
	if err != nil {
		t.Fatalf("Watch: %v", err)
	}

	return w
}

// SRS sends the last frames of a show only when the next one begins.
func TestViewerOfAnotherShowGetsNoLateFrames(t *testing.T) {
	for _, name := range []string{"between shows", "the next show", "opened to all"} {
		for _, cameEarly := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				e, up := startEdge(t)
				first := showFromNow()
				guest := watchShow(t, e, map[bool]string{false: first, true: ".over"}[cameEarly])
				old := up.last()
				old.send(0, 10, 0)
				frames(t, guest)

				time.Sleep(100 * time.Millisecond)
				newcomer := watchShow(t, e, map[string]string{"between shows": first + ".over", "the next show": showFromNow()}[name])
				old.send(10, 60, 0)
				up.last().send(100, 110, 0)

				if got := frames(t, newcomer); numberOf(got[0]) != 100 {
					t.Errorf("%s: the new viewer starts with frame %d; want 100", name, numberOf(got[0]))
				}
				if got := frames(t, guest); len(got) < 50 {
					t.Errorf("%s: the guest that stays gets %d frames; want 50", name, len(got))
				}

				guest.Close()
				synctest.Wait()
				if up.endings("done") != 1 {
					t.Errorf("%s: the old pull outlasts its viewers", name)
				}
			})
		}
	}
}

func TestEarlyAndLateGuestsShareOnePull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, up := startEdge(t)
		early := watchShow(t, e, ".over")

		show := showFromNow()
		up.last().send(0, 10, 0)
		frames(t, early)

		watchShow(t, e, show)
		watchShow(t, e, show)
		if sessions, _ := up.count(); sessions != 1 {
			t.Errorf("%d pulls; want 1", sessions)
		}
	})
}

func TestRefusalBetweenTwoShowsDoesNotHoldForTheNext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, up := startEdge(t)
		up.refuse(proxy.ErrNextShow)

		_, err := e.Watch(t.Context(), routertest.Permit(cam, ".over"), edge.Request{Stream: cam})
		if err == nil {
			t.Fatal("the early viewer is not refused")
		}

		up.refuse(nil)
		watchShow(t, e, showFromNow())
	})
}
