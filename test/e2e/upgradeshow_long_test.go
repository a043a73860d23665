//go:build full && linux && long

package e2e

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"srsx/proxy/admin/client"
	"srsx/proxy/media/m3u8"
	"srsx/test/kit/mediatest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

func TestUpgradeKeepsTheGuestsOfAPrivateShow(t *testing.T) {
	t.Parallel()
	heavy(t)

	f := startOldFleet(t, "raft")
	register(t, f.fleet, "o1", "o2")
	key := createKey(t, f.peers[0], client.KeyRequest{Stream: "live/cam", Play: true})
	cam := f.publishWithKey(t, "cam", 0)
	guests := []*viewer{watchLocked(t, f.installed[0], key), watchLocked(t, f.installed[2], key)}

	master := "http://" + f.peers[0].HTTP + "/live/cam.m3u8?key=" + key.Secret
	awaitOK(t, master)
	playlist := lastOf(t, master) // a link that the old release has signed

	for _, upgraded := range f.installed {
		upgraded.upgrade(t)
		f.awaitMembers(t, 3)
		requireNoLoss(t, guests, 25)

		for _, p := range f.peers {
			segment := strings.Replace(lastOf(t, playlist), f.peers[0].HTTP, p.HTTP, 1)
			if len(get(t, segment)) == 0 {
				t.Errorf("after the upgrade of %s, a guest's segment is empty at %s", upgraded.Node, p.Node)
			}

			withoutLink, _, _ := strings.Cut(segment, "?")
			if admitted(t, withoutLink, http.Header{}) == nil {
				t.Errorf("after the upgrade of %s, a stranger gets a segment at %s", upgraded.Node, p.Node)
			}
		}
	}

	requireUncut(t, []*encoder{cam.encoder})
}

// Only the last peer has the new release. A peer of the old one names its shows only if all others answer it.
func TestUpgradeKeepsExpiredGuestsFromTheNextShow(t *testing.T) {
	t.Parallel()
	heavy(t)

	const ticketTime = 10 * time.Second

	f := startOldFleet(t, "raft")
	register(t, f.fleet, "o1")
	f.installed[2].upgrade(t)
	f.awaitMembers(t, 3)

	roomWith := func(key client.KeyRequest) string {
		key.Stream = "live/room"
		return "room?key=" + createKey(t, f.peers[2], key).Secret
	}
	roomWith(client.KeyRequest{Play: true}) // it locks the room

	last := startEncoder(t, live(f.peers[0].RTMP), roomWith(client.KeyRequest{}))
	for _, next := range []*peertest.Peer{f.peers[0], f.peers[2]} {
		awaitPublishing(t, []*encoder{last})

		ticket := roomWith(client.KeyRequest{Play: true, For: ticketTime.String()})
		expiry := time.Now().Add(ticketTime + time.Second)

		var connected atomic.Int32
		for _, p := range f.peers {
			guest, err := mediatest.Dial(t.Context(), live(p.RTMP))
			if err == nil {
				err = guest.Play(ticket)
			}
			if err != nil {
				t.Fatal(err)
			}

			connected.Add(1)
			go func() {
				defer connected.Add(-1)

				for err == nil {
					_, _, err = guest.NextFrame()
				}
			}()
		}

		time.Sleep(time.Until(expiry))
		if connected.Load() != 3 {
			t.Fatalf("%d of 3 guests have kept their show", connected.Load())
		}

		last.stop()
		last = startEncoder(t, live(next.RTMP), roomWith(client.KeyRequest{}))
		waittest.Eventually(t, "the show at "+next.Node+" disconnects the guests", func() bool { return connected.Load() == 0 })
	}
}

// A load balancer sends each request to another peer. The stream moves at each stage of the upgrade.
func TestUpgradeKeepsTheNumbersOfAMovedPlaylist(t *testing.T) {
	t.Parallel()
	heavy(t)

	f := startOldFleet(t, "raft")
	register(t, f.fleet, "o0", "o1", "o2", "o3", "o4")
	awaitPublishing(t, []*encoder{startEncoder(t, live(f.peers[0].RTMP), "cam")})

	master := "http://" + f.peers[0].HTTP + "/live/cam.m3u8"
	awaitOK(t, master)
	playlist := lastOf(t, master)

	meanings := make(map[int]string) // by sequence number
	allList := func(run int) bool {
		isListed := true
		for _, p := range f.peers {
			segments := m3u8.Parse(string(get(t, strings.Replace(playlist, f.peers[0].HTTP, p.HTTP, 1)))).Segments
			for _, s := range segments {
				meaning := fmt.Sprint(s.URI, " after discontinuity ", s.Discontinuity)
				if was, isKnown := meanings[s.Sequence]; isKnown && was != meaning {
					t.Fatalf("segment %d was %s, and is %s at %s", s.Sequence, was, meaning, p.Node)
				}
				meanings[s.Sequence] = meaning
			}

			isListed = isListed && segments[0].Discontinuity == run
		}

		return isListed
	}

	allList(0)
	first := f.peers[0].Placements(t)["__defaultVhost__/live/cam"].Origin
	others := slices.DeleteFunc([]string{"o0", "o1", "o2", "o3", "o4"}, func(id string) bool { return id == first })

	for i, next := range others {
		must(t, f.peers[0], "placement", "move", "live/cam", "-to", next)
		waittest.Eventually(t, "all peers list only "+next, func() bool { return allList(i + 1) })

		if i < len(f.installed) {
			f.installed[i].upgrade(t)
			f.awaitMembers(t, 3)
			allList(i + 1)
		}
	}

	if numbers := slices.Sorted(maps.Keys(meanings)); numbers[len(numbers)-1]-numbers[0] > 2*len(numbers) {
		t.Errorf("the numbers jump: %v", numbers)
	}
}
