package agent_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"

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
