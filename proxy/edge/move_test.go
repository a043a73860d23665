package edge_test

import (
	"bytes"
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/media/splice"
	"srsx/test/kit/mediatest"
)

var moveToB = proxy.Targets{{Role: proxy.Leaving}, {Origin: lb.Origin{ID: "b"}, Role: proxy.Joining}}

// Each case starts after frame 39, and must end with frame 89 from origin b.
func TestPullChangesOriginsWithinItsSession(t *testing.T) {
	const clock = 77_000
	rest := func(up *upstream, old *feed, from int) {
		synctest.Wait()
		if up.last() != old {
			up.last().send(from, 90, clock)
		}
	}
	for name, change := range map[string]func(up *upstream, old *feed){
		"the new origin is ahead": func(up *upstream, old *feed) {
			up.retarget(moveToB)
			rest(up, old, 45) // it has no cache
			synctest.Wait()
			old.flow(40, 55)
		},
		"the new origin is behind": func(up *upstream, old *feed) {
			up.retarget(moveToB)
			rest(up, old, 25)
		},
		"the new origin fails at first": func(up *upstream, old *feed) {
			up.refuse(errors.New("not now"))
			up.retarget(moveToB)
			old.flow(40, 55)
			up.refuse(nil)
			time.Sleep(time.Second) // the pull asks again by itself
			rest(up, old, 50)
		},
		"the old origin dies, and no time passes": func(up *upstream, old *feed) {
			old.end <- errors.New("reset")
			rest(up, old, 25)
		},
		"the old origin hangs": func(up *upstream, old *feed) {
			up.retarget(proxy.Targets{})
			rest(up, old, 25)
		},
		"the publisher is late": func(up *upstream, old *feed) {
			up.refuse(lb.ErrNotFound)
			old.end <- errors.New("reset")
			time.Sleep(time.Second)
			up.refuse(nil)
			time.Sleep(time.Second)
			rest(up, old, 25)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				e, up := startEdge(t)
				up.spare = "b"
				up.grace = 5 * time.Second
				w := watch(t, e)
				defer w.Close()
				old := up.last()
				old.send(0, 40, 0)
				got := frames(t, w)
				change(up, old)
				got = append(got, frames(t, w)...)
				for n, m := range got {
					if numberOf(m) != n || m.Timestamp != uint32(n)*40 {
						t.Fatalf("frame %d at %d ms; want frame %d", numberOf(m), m.Timestamp, n)
					}
				}
				if sessions, _ := up.count(); len(got) != 90 || sessions != 1 || up.origin != "b" || old.ctx.Err() == nil {
					t.Errorf("%d frames, %d sessions, origin %q, old feed: %v", len(got), sessions, up.origin, old.ctx.Err())
				}
			})
		})
	}
}

// nginx-rtmp tells its players when the publisher goes.
func TestAnnouncedEndWaitsForThePublisherGrace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, up := startEdge(t)
		up.grace = 3 * time.Second
		w := watch(t, e)
		defer w.Close()
		for range 3 {
			time.Sleep(2500 * time.Millisecond)
			up.last().send(0, 10, 0)
			if got := frames(t, w); len(got) != 10 {
				t.Fatalf("%d frames of a publisher that came in time; want 10", len(got))
			}
			up.last().end <- io.EOF
		}
		began := time.Now()
		if _, err := w.Next(t.Context()); !errors.Is(err, io.EOF) || time.Since(began) != up.grace {
			t.Errorf("Next = %v after %v; want io.EOF after the grace", err, time.Since(began))
		}
	})
}

func TestViewersMustReconnectIfThePicturesChangeTheirPID(t *testing.T) {
	for nextPID, wantEnd := range map[uint16]bool{256: false, 257: true} {
		synctest.Test(t, func(t *testing.T) {
			e, up := startEdge(t)
			up.spare = "b"
			up.grace = time.Minute
			w := watch(t, e)
			defer w.Close()
			sendTables := func(videoPID uint16) {
				tables, _ := splice.NewTSReader(bytes.NewReader(mediatest.TSTables(videoPID))).Next()
				up.last().messages <- tables
				synctest.Wait()
			}
			up.last().send(0, 10, 0)
			sendTables(256)
			up.last().end <- errors.New("reset")
			synctest.Wait()
			sendTables(nextPID)
			if ended := up.endings("") > 0; ended != wantEnd {
				t.Errorf("PID %d after 256: the pull has ended: %v", nextPID, ended)
			}
		})
	}
}
