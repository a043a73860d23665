//go:build full

package e2e

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"srsx/proxy/admin"
	"srsx/proxy/admin/client"
	"srsx/test/kit/peertest"
	"srsx/test/kit/redistest"
	"srsx/test/kit/waittest"
)

func TestAbsentRedisPeerIsNamedUntilItIsRemoved(t *testing.T) {
	t.Parallel()

	server := redistest.Start(t)
	f := startRedisFleet(t, server, 2)
	absent := f.peers[1]
	if _, errs, code := f.peers[0].CLI(t, "force-leave", absent.Node); code != 1 || !strings.Contains(errs, "still runs") {
		t.Errorf("force-leave of a live peer = %d, %s", code, errs)
	}

	isNamed := func() bool {
		out, _, _ := f.peers[0].CLI(t, "doctor")
		return strings.Contains(out, absent.Node+" has stopped or lost Redis")
	}
	absent.Signal(t, syscall.SIGINT)
	absent.Code(t, time.Minute)
	waittest.Eventually(t, "the doctor names the peer", isNamed)

	f.peers[0].Kill()
	server.Kill()
	server.Restart(t)
	f.startAgain(t, 0)
	waittest.Eventually(t, "the doctor names it from the disk alone", isNamed)

	must(t, f.peers[0], "force-leave", absent.Node)
	must(t, f.peers[0], "key", "create", "live/cam", "-strict")
}

func TestMigrateAsksBeforeItMixesFleets(t *testing.T) {
	t.Parallel()

	server := redistest.Start(t)
	key := createKey(t, startRedisFleet(t, server, 1).peers[0], client.KeyRequest{Stream: "live/test"})
	raft := peertest.Start(t, peertest.Options{Node: "raft", Flags: []string{"-bootstrap-expect", "1"}})
	createKey(t, raft, client.KeyRequest{Stream: "live/news"})

	// The third run shows that the two are one fleet from then on.
	for i, flag := range []string{"-foreign=false", "-foreign", "-foreign=false"} {
		_, errs, code := raft.CLI(t, "migrate", "-from", "redis", "-to", "raft", "-once", "-redis-host", server.Addr, flag)
		hasKey := strings.Contains(must(t, raft, "key", "list"), key.ID)

		if want := i > 0; hasKey != want || (code == 0) != want {
			t.Errorf("run %d: exit %d, %s; the cluster has the key: %t", i+1, code, errs, hasKey)
		}
	}
}

func TestClusterNamesThePeersThatAreStillInRedis(t *testing.T) {
	t.Parallel()

	server := redistest.Start(t)
	behind := startRedisFleet(t, server, 1).peers[0]
	raft := peertest.Start(t, peertest.Options{Node: "raft", Flags: []string{"-bootstrap-expect", "1"}})
	for _, p := range []*peertest.Peer{behind, raft} { // equal rules need no -foreign
		must(t, p, "config", "apply", yamlFile(t, "access: {publish: [{allow: keys}]}"))
	}
	key := createKey(t, behind, client.KeyRequest{Stream: "live/test"})

	waittest.Eventually(t, "the doctor names the peer", func() bool {
		must(t, raft, "migrate", "-from", "redis", "-to", "raft", "-once", "-redis-host", server.Addr)
		out, _, _ := raft.CLI(t, "doctor")

		return strings.Contains(out, behind.Node+" was last seen in Redis")
	})
	if _, errs, code := raft.CLI(t, "key", "revoke", key.ID, "-strict"); code != 1 || !strings.Contains(errs, admin.NotConfirmed+behind.Node) {
		t.Errorf("revoke = %d, %s; want the peer's name", code, errs)
	}

	must(t, raft, "force-leave", behind.Node)
	must(t, raft, "key", "revoke", key.ID, "-strict")
}
