//go:build full

package e2e

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"srsx/proxy/admin/client"
	"srsx/test/kit/mediatest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

// An encoder that goes straight to the origin stands for one at a peer that is cut off.
func TestNoShowBeginsWhileAnOriginWithoutAnAPIPlaysTheLast(t *testing.T) {
	t.Parallel()

	nginx := startNginx(t, "n")
	config := fmt.Sprintf("origins: [{id: n, address: 127.0.0.1, rtmp: [%q], http: [%q]}]\n", nginx.rtmp, nginx.http)

	f := startFleetOf(t, 3, peertest.Cluster{Config: config})
	leader := f.leader(t, 0)
	lost := f.peers[(leader+1)%3]
	other := f.peers[leader]
	lost.AwaitOrigins(t, 1)

	room := "room?key=" + createKey(t, other, client.KeyRequest{Stream: "live/room"}).Secret
	ticket := "room?key=" + createKey(t, other, client.KeyRequest{Stream: "live/room", Play: true}).Secret

	startPerformer(t, lost, room, "anna")
	startGuest(t, other, ticket, "anna")

	lost.Signal(t, syscall.SIGKILL)
	annaLeaves := startPerformer(t, &peertest.Peer{Ports: &peertest.Ports{RTMP: nginx.rtmp}}, "room", "anna")

	waittest.Eventually(t, "the peer itself refuses the next encoder", func() bool {
		c, err := mediatest.Dial(t.Context(), live(other.RTMP))
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()

		if c.Publish(room) == nil {
			t.Fatal("the origin has two encoders")
		}

		return strings.Contains(other.Output(), "the origin still plays this stream")
	})

	annaLeaves()
	startPerformer(t, other, room, "bella")
	startGuest(t, other, ticket, "bella")
}
