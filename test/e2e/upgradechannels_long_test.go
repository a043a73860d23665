//go:build full && linux && long

package e2e

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
	"time"

	"srsx/proxy/admin/client"
	"srsx/test/kit/cameratest"
	"srsx/test/kit/clips"
	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

const threeChannels = `channels:
  - {name: live/show000, inputs: [live/cam, live/backup]}
  - {name: live/show001, inputs: [live/cam, live/backup]}
  - {name: live/show002, inputs: [live/cam, live/backup]}
`

func TestUpgradeKeepsKeysAndChannels(t *testing.T) {
	t.Parallel()
	heavy(t)

	for _, backend := range []string{"raft", "redis"} {
		t.Run(backend, func(t *testing.T) { upgradeKeepsKeysAndChannels(t, backend) })
	}
}

func upgradeKeepsKeysAndChannels(t *testing.T, backend string) {
	f := startOldFleet(t, backend)
	register(t, f.fleet, "o1", "o2")

	cam := f.publishWithKey(t, "cam", 0)
	file := filepath.Join(t.TempDir(), "shared.yaml")
	if err := os.WriteFile(file, []byte(threeChannels), 0o600); err != nil {
		t.Fatal(err)
	}
	must(t, f.peers[0], "config", "apply", file)
	f.requireChannelsOnAir(t)

	viewers := startViewers(t, live(f.peers[1].RTMP), "show", 3)
	requireNoLoss(t, viewers, 10)

	for _, p := range f.installed {
		p.upgrade(t)
		f.awaitMembers(t, 3)
		f.requireChannelsOnAir(t)
		f.requireKeysWork(t, p.Peer)
		requireNoLoss(t, viewers, 50)
	}

	requireUncut(t, []*encoder{cam.encoder})
	f.revoke(t, cam, 1) // an old process still has this session
}

func TestUpgradeKeepsAnAddedCamera(t *testing.T) {
	t.Parallel()
	heavy(t)

	cam := cameratest.Start(t, cameratest.Config{Clip: clips.Make(t, clips.Plain(), 2*time.Second)})
	f := startOldFleetWith(t, "raft", "channel-allow: 127.0.0.1\n")
	register(t, f.fleet, "o1", "o2")
	must(t, f.peers[0], "channel", "add", "live/cam0", cam.Address)
	wall := watchCameras(t, f.peers[1], 1)

	for _, p := range f.installed {
		p.upgrade(t)
		f.awaitMembers(t, 3)

		upgraded := time.Now()
		waittest.Eventually(t, "the viewer plays on", func() bool { return wall[0].Load().Sub(upgraded) > 2*time.Second })
		waittest.Eventually(t, "the camera is pulled once", func() bool { return cam.Connections.Load() == 1 })
	}

	must(t, f.peers[2], "channel", "remove", "live/cam0")
	waittest.Eventually(t, "the camera is free", func() bool { return cam.Connections.Load() == 0 })
}

type keyedEncoder struct {
	*encoder

	keyID string
}

// publishWithKey creates a key at one peer, and uses it at the next.
func (f *oldFleet) publishWithKey(t *testing.T, name string, at int) keyedEncoder {
	t.Helper()

	var created struct{ Data client.CreatedKey }
	if err := json.Unmarshal([]byte(must(t, f.peers[at], "key", "create", "live/"+name, "-format", "json")), &created); err != nil {
		t.Fatal(err)
	}

	e := startEncoder(t, live(f.peers[(at+1)%len(f.peers)].RTMP), created.Data.Secret)
	awaitPublishing(t, []*encoder{e})

	return keyedEncoder{e, created.Data.ID}
}

func (f *oldFleet) revoke(t *testing.T, e keyedEncoder, at int) {
	t.Helper()

	must(t, f.peers[at], "key", "revoke", e.keyID, "-strict")
	waittest.Eventually(t, "the revocation ends the session", func() bool {
		e.mu.Lock()
		defer e.mu.Unlock()

		return !e.accepted
	})
}

func (f *oldFleet) requireKeysWork(t *testing.T, after *peertest.Peer) {
	t.Helper()

	for i, p := range f.peers {
		f.revoke(t, f.publishWithKey(t, after.Node+p.Node, i), i)
	}
}

// requireChannelsOnAir lets every peer ask the peer of each channel for its state, and for an input.
func (f *oldFleet) requireChannelsOnAir(t *testing.T) {
	t.Helper()

	for _, p := range f.peers {
		api := client.New(p.System, "", nil)
		for _, name := range []string{"live/show000", "live/show001", "live/show002"} {
			waittest.Within(t, 30*time.Second, p.Node+" sees "+name+" on air", func() bool {
				c, err := api.Channel(t.Context(), name)
				return err == nil && c.State == client.ChannelOnAir
			})

			must(t, p, "channel", "switch", name, "1")
			must(t, p, "channel", "switch", name, "auto")
		}
	}
}
