//go:build full && linux && long

package e2e

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"srsx/proxy/admin/client"
	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

func TestUpgradeKeepsEdgeTokens(t *testing.T) {
	t.Parallel()
	heavy(t)

	for _, backend := range []string{"raft", "redis"} {
		t.Run(backend, func(t *testing.T) { upgradeKeepsEdgeTokens(t, backend) })
	}
}

func upgradeKeepsEdgeTokens(t *testing.T, backend string) {
	f := startOldFleetWith(t, backend, edgeTokens)
	register(t, f.fleet, "o1", "o2")
	cam := f.publishWithKey(t, "cam", 0)
	key := createKey(t, f.peers[0], client.KeyRequest{Stream: "live/cam", Play: true})

	// Edges of both releases link to the old proxies.
	older := f.startTokenEdge(t, "older", f.binary)
	newer := f.startTokenEdge(t, "newer", peertest.Binary())
	viewers := []*viewer{watchLocked(t, older, key), watchLocked(t, newer, key)}

	for _, p := range f.installed {
		p.upgrade(t)
		f.awaitMembers(t, 5)
		viewers = append(viewers, watchLocked(t, older, key), watchLocked(t, newer, key))
		requireNoLoss(t, viewers, 25)
	}

	// This edge has no link or pull that an old process could still serve.
	late := f.startTokenEdge(t, "late", f.binary)
	older.upgrade(t)
	f.awaitMembers(t, 6)
	viewers = append(viewers, watchLocked(t, late, key), watchLocked(t, older, key))
	requireNoLoss(t, viewers, 25)
	requireUncut(t, []*encoder{cam.encoder})

	revokeKey(t, f.peers[0], key.ID)
	for _, v := range viewers {
		waittest.Eventually(t, "the revocation ends each viewer", func() bool {
			_, _, _, err := v.seen()
			return err != nil
		})
	}
}

func (f *oldFleet) startTokenEdge(t *testing.T, node, binary string) *installed {
	t.Helper()

	o := tokenEdgeOf(f.peers...)
	o.Node = node
	o.Binary = binary

	return install(t, o)
}

// watchLocked requires that an edge refuses live/cam without a key, and returns a viewer that plays it with one.
func watchLocked(t *testing.T, edge *installed, key client.CreatedKey) *viewer {
	t.Helper()

	err := admitted(t, "http://"+edge.HTTP+"/live/cam.flv", http.Header{})
	if err == nil || !strings.HasPrefix(err.Error(), "403") {
		t.Errorf("a viewer without a key at %s: %v; want 403", edge.Node, err)
	}

	viewers := startViewing(t, "cam", 1, func(ctx context.Context, v *viewer, _ string) {
		v.run(ctx, live(edge.RTMP), "cam?key="+key.Secret)
	})
	requireNoLoss(t, viewers, 10)

	return viewers[0]
}
