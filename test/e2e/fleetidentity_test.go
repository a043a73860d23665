package e2e

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"srsx/proxy/admin"
	"srsx/test/peertest"
	"srsx/test/redistest"
	"srsx/test/waittest"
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
	key := createKey(t, startRedisFleet(t, server, 1).peers[0], admin.KeyRequest{Stream: "live/test"})
	raft := peertest.Start(t, peertest.Options{Node: "raft", Flags: []string{"-bootstrap-expect", "1"}})
	createKey(t, raft, admin.KeyRequest{Stream: "live/news"})

	// The third run shows that the two are one fleet from then on.
	for i, flag := range []string{"-foreign=false", "-foreign", "-foreign=false"} {
		_, errs, code := raft.CLI(t, "migrate", "-from", "redis", "-to", "raft", "-once", "-redis-host", server.Addr, flag)
		hasKey := strings.Contains(must(t, raft, "key", "list"), key.ID)

		if want := i > 0; hasKey != want || (code == 0) != want {
			t.Errorf("run %d: exit %d, %s; the cluster has the key: %t", i+1, code, errs, hasKey)
		}
	}
}
