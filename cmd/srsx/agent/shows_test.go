package agent_test

import (
	"flag"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"srsx/test/kit/agenttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/waittest"
)

var showSeeds = flag.Int("show-seeds", 6, "number of seeds for TestNoViewerGetsAnotherShow")

// TestNoViewerGetsAnotherShow draws what happens in a room with one private show after another. Guests keep every
// link that they get, and use it again at any time. They also guess names.
func TestNoViewerGetsAnotherShow(t *testing.T) {
	t.Parallel()

	var seeds errgroup.Group // they mostly wait, so more run at once than -parallel would allow
	seeds.SetLimit(12)

	for seed := range *showSeeds {
		seeds.Go(func() error {
			t.Run(strconv.Itoa(seed), func(t *testing.T) { openRoom(t, seed).run() })
			return nil
		})
	}

	_ = seeds.Wait() // none fails
}

func (r *room) run() {
	for range 3 {
		r.beginShow()
		r.drawEvents(10)
		r.endShow()
		r.drawEvents(2)
	}

	if !r.hasHook {
		r.openToAll()
	}
}

// openToAll lets a free show follow. A stranger gets that, and nothing of the private ones.
func (r *room) openToAll() {
	r.t.Logf("the room is opened")

	for _, key := range r.keys {
		r.proxy.Run("key", "revoke", key, "-yes") // some are revoked already
	}
	runWithNotes(r.t, r.proxy, "key", "open", "live/room", "-play", "-yes")

	r.isOpen = true
	r.guests = nil
	r.play(r.invite())
	r.guessNames()
	r.beginShow()
}

func TestGuardedChannelWithAnotherSourceIsANewShow(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{})
	p.StartOrigin(t, origintest.Config{})
	key := createKey(t, p, "live/room", "-play")

	shown := ""
	for _, source := range []string{"a", "b"} {
		p.Publish(t, source)
		runWithNotes(t, p, "channel", "add", "live/room", "live/"+source)

		last := shown
		waittest.Eventually(t, "a show of "+source, func() bool {
			_, header := askAsViewer(t, "GET", "http://"+p.HTTP+"/live/room.m3u8?key="+key.Secret, nil, "X-Srsx-Hop", "edge")
			shown = header.Get("X-Srsx-Show")

			return shown != "" && shown != last && !strings.HasSuffix(shown, ".over")
		})
	}
}
