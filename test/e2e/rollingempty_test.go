//go:build full

package e2e

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

// Each peer is replaced by an empty one as soon as the previous replacement is ready.
func TestRollingReplacementByEmptyPeersKeepsTheCluster(t *testing.T) {
	t.Parallel()
	f := startFleet(t, 3)
	id := clusterOf(t, f.peers[0])
	for i, old := range f.peers {
		old.Kill()
		f.peers[i] = f.Start(t, peertest.Options{Node: old.Node, Ports: old.Ports, NotReady: true})
		waittest.Within(t, 90*time.Second, old.Node+" is ready", func() bool {
			status, _, _ := f.peers[i].Try(t.Context(), http.MethodGet, "/readyz", nil)
			return status == http.StatusOK
		})
	}
	f.awaitMembers(t, 3)
	if got := clusterOf(t, f.peers[2]); got != id {
		t.Errorf("cluster = %s; want %s still", got, id)
	}

	out := f.peers[2]
	must(t, f.peers[0], "force-leave", out.Node)
	awaitLine(t, out, "this peer was declared gone")
	if status, body := out.Call(t, http.MethodGet, "/readyz", nil); status != http.StatusServiceUnavailable || !strings.Contains(body, "restart it") {
		t.Errorf("/readyz of a removed peer = %d %s; want 503 and what to do", status, body)
	}
}
