//go:build full && linux && long

package e2e

import (
	"net/http"
	"strings"
	"testing"

	"srsx/proxy/admin"
)

func TestUpgradeKeepsTheGuestsOfAPrivateShow(t *testing.T) {
	t.Parallel()
	heavy(t)

	f := startOldFleet(t, "6ce90a8d", "raft")
	register(t, f.fleet, "o1", "o2")
	key := createKey(t, f.peers[0], admin.KeyRequest{Stream: "live/cam", Play: true})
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
