package agent_test

import (
	"fmt"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"srsx/test/kit/waittest"
)

// The origin goes on counting in the second show, and starts again in the third, which is shorter.
func TestDASHViewerGetsNoEarlierShow(t *testing.T) {
	t.Parallel()

	var hasPromptShow atomic.Bool
	t.Cleanup(func() {
		if !hasPromptShow.Load() {
			t.Error("no later show has opened with its first manifest")
		}
	})

	for _, seed := range []int{0, 1, 2} { // a proxy, a cache with a hook, and an edge
		t.Run(strconv.Itoa(seed), func(t *testing.T) {
			t.Parallel()
			r := openRoom(t, seed)

			for r.show = 1; r.show <= 3; r.show++ {
				if r.encoder == nil {
					r.encoder = r.proxy.Publish(t, "room")
				}

				o := r.primary()
				g := r.invite()
				g.address = "192.0.2.1"
				if r.edges == 0 { // an edge hears of the show only with an answer
					r.playDASH(&guest{address: g.address, key: "none"}) // it joins the last guest's session
				} else {
					g.address = fmt.Sprint("192.0.2.1", r.show)
				}
				r.playDASH(g) // the origin still has the last manifest

				o.write(r.show, r.show == 3)
				if r.awaitDASH(g) && r.show > 1 {
					hasPromptShow.Store(true)
				}

				r.primary().stop()
				r.encoder.Stop()
				r.encoder = nil
				waittest.Eventually(t, "the show's end", func() bool { return !r.placement().Publishing })

				late := r.invite()
				late.address = "192.0.2.2"
				r.playDASH(late)
			}
		})
	}
}

// awaitDASH plays until the guest gets the present show, and reports whether its first manifest was enough. On a
// stalling machine, the peer may have missed the manifest from before the show. It then waits for one that grows.
func (r *room) awaitDASH(g *guest) (isPrompt bool) {
	const closingTime = 10 * time.Second // until then, a new segment may be the last one of the show before

	defer func() { r.extraWait = 0 }()

	getsShow := func() bool {
		defer func() { r.extraWait += time.Second / 3 }() // the machine may be slow
		return r.playDASH(g)
	}
	if waittest.Poll(closingTime, getsShow) {
		return true
	}

	waittest.Eventually(r.t, "the guest gets the show", func() bool {
		r.primary().write(r.show, false)
		r.extraFiles++

		return getsShow()
	})

	return false
}

// playDASH loads the manifest, and then tries all names. It reports whether the guest got the present show.
func (r *room) playDASH(g *guest) (hasPresentShow bool) {
	r.get(g.address, "/live/room.mpd?key="+g.key)

	for n := range 6 + r.extraFiles {
		for _, query := range []string{"", "?key=" + g.key} {
			hasPresentShow = r.follow(g, fmt.Sprintf("/live/room/video-%d.m4s%s", n, query)) || hasPresentShow
		}
	}

	return hasPresentShow
}
