package agent_test

import (
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"srsx/test/kit/agenttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/waittest"
)

// No viewer sees the move. The old origin also lists the show before, and then restarts with its files.
func TestFirstGuestRewindsThroughAMoveWithinItsShow(t *testing.T) {
	t.Parallel()

	const length = 100 // segments; more than a peer keeps

	r := openRoom(t, 3) // a proxy with a hook
	r.extraWait = waittest.Timeout
	for _, o := range r.origins {
		o.write(1, false)
		o.stop()
	}

	r.show = 2
	r.encoder = r.proxy.Publish(t, "room")
	from := r.primary()
	to := r.origins[1-slices.Index(r.origins, from)]
	for range length {
		from.write(r.show, false)
	}

	runWithNotes(t, r.proxy, "placement", "move", "live/room", "-to", to.Server())
	waittest.Eventually(t, "the move's end", func() bool { return from.Streams() == 0 })
	for range 4 {
		to.write(r.show, false)
	}

	guest := r.invite()
	r.play(guest) // it reports each file of another show

	middle := slices.IndexFunc(guest.links, func(link string) bool { return strings.HasPrefix(link, "/live/room-20.ts?") })
	if middle < 0 {
		t.Fatalf("the guest got %d links; want the old origin's segments too", len(guest.links))
	}

	from.Restart(t)
	waittest.Eventually(t, "the origin's next process", func() bool { return r.proxy.Origins(t)[from.Server()].Service == from.Service() })
	waittest.Eventually(t, "the old link leads to the restarted origin", func() bool {
		status, _ := r.get(guest.address, guest.links[middle])
		return status == http.StatusOK
	})

	from.deleteSegments()
	waittest.Eventually(t, "the deleted segments leave the playlist", func() bool {
		status, text := r.get(guest.address, "/live/room.m3u8?hls_ctx=c&key="+guest.key)
		return status == http.StatusOK && !strings.Contains(text, "room-20.ts")
	})
}

func TestRenditionsOfAStaticMasterStayInStep(t *testing.T) {
	t.Parallel()

	folder := t.TempDir()
	master := "#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=2\nlive/hi.m3u8\n#EXT-X-STREAM-INF:BANDWIDTH=1\nlive/lo.m3u8\n"

	err := os.WriteFile(filepath.Join(folder, "all.m3u8"), []byte(master), 0o600)
	if err != nil {
		t.Fatal(err)
	}

	p := agenttest.Start(t, agenttest.Options{Flags: []string{"-static", folder}})
	p.StartOrigin(t, origintest.Config{})
	p.Publish(t, "hi")
	p.Publish(t, "lo")

	viewer := &room{t: t, front: p, extraWait: waittest.Timeout}
	has := func(link, want string) bool {
		_, text := viewer.get("", link)
		return strings.Contains(text, want)
	}

	waittest.Eventually(t, "the playlists", func() bool { return has("/all.m3u8", master) && has("/live/hi.m3u8?hls_ctx=c", "#EXTINF") })
	runWithNotes(t, p, "placement", "move", "live/hi", "-to", p.StartOrigin(t, origintest.Config{}).Server())

	for _, name := range []string{"hi", "lo"} {
		waittest.Eventually(t, name+" has a discontinuity", func() bool { return has("/live/"+name+".m3u8?hls_ctx=c", "DISCONTINUITY") })
	}
}
