//go:build full

package real

import (
	"fmt"
	"regexp"
	"testing"
	"time"
)

// A peer that works alone begins another performer's show only if it can tell that the other host is gone.
func TestWholeHostsFailBetweenPrivateShows(t *testing.T) {
	restartAlone := func(gone, other *rackHost) {
		gone.losePower()
		other.losePower()
		other.boot()
	}

	for name, fail := range map[string]func(gone, other *rackHost){
		"a host loses power":       func(gone, _ *rackHost) { gone.losePower() },
		"a host is shut down":      func(gone, _ *rackHost) { gone.shutDown() },
		"only one of both returns": restartAlone,
	} {
		t.Run(name, func(t *testing.T) {
			r := newRack(t, 2)
			ticket := r.hosts[0].createKey("-play")

			for i, gone := range r.hosts { // one of them has the only vote
				other := r.hosts[1-i]
				first := other.createKey("")
				next := other.createKey("")

				gone.perform(first, ticket)
				fail(gone, other)
				other.perform(next, ticket)

				gone.boot()
				r.awaitWhole()
			}
		})
	}
}

func (h *rackHost) createKey(flags string) string {
	return regexp.MustCompile(`sxk_[\w-]+`).FindString(h.run("srsx key create live/room " + flags))
}

// perform publishes until a guest has decoded a picture. Both clients try again, as real ones do.
func (h *rackHost) perform(key, ticket string) {
	const source = "-re -f lavfi -i testsrc=size=320x180:rate=25 -c:v libx264 -preset ultrafast -g 25 -pix_fmt yuv420p"

	address := "rtmp://127.0.0.1:11935/live/room?key="
	encoder := h.start(fmt.Sprintf("until [ -e stop ]; do ffmpeg -v error %s -t 8 -f flv '%s' || sleep 1; done; rm stop", source, address+key))

	h.await(fmt.Sprintf("timeout -s KILL 8 ffmpeg -v error -analyzeduration 500000 -i '%s' -frames:v 1 -f framecrc -", address+ticket), "^0, ")

	h.run("touch stop")
	encoder.Code(h.rack.t, time.Minute)
}
