//go:build full

package redislog_test

import (
	"fmt"
	"strings"
	"testing"

	"srsx/test/kit/peertest"
	"srsx/test/kit/redistest"
	"srsx/test/kit/waittest"
)

func do(t *testing.T, s *redistest.Server, command string) {
	t.Helper()
	var args []any
	for word := range strings.FieldsSeq(command) {
		args = append(args, word)
	}
	if err := s.Do(t.Context(), args...).Err(); err != nil {
		t.Fatalf("%s: %v", command, err)
	}
}

func awaitRefusal(t *testing.T, peers ...*peer) {
	t.Helper()
	for _, p := range peers {
		waittest.Eventually(t, "the peer says that Redis refuses writes", func() bool {
			return strings.Contains(fmt.Sprint(p.Decisive()), "refuses writes")
		})
	}
}

func TestRefusedWritesAreNoticedAndHeal(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ fail, heal string }{
		"full":        {"config set maxmemory 1", "config set maxmemory 0"},
		"no replicas": {"config set min-replicas-to-write 1", "config set min-replicas-to-write 0"},
		"read-only":   {"replicaof 127.0.0.1 " + peertest.FreePort(t), "replicaof no one"},
		"no right":    {"acl setuser default -@write", "acl setuser default +@all"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := redistest.Start(t)
			a, b := startPair(t, s.Addr)
			awaitOn(t, a.acquire(t, want("before")).Origin.ID, 1, "before", a, b)
			do(t, s, c.fail)
			awaitRefusal(t, a, b)
			b.acquire(t, want("before"))
			do(t, s, c.heal)
			awaitReached(t, a, b)
			awaitOn(t, b.acquire(t, want("after")).Origin.ID, 1, "after", a, b)
		})
	}
}

// The old master keeps its connections. As with scripts in Redis 6.2, its error does not start with
// READONLY.
func TestFailOverByNameLeavesTheFormerMaster(t *testing.T) {
	t.Parallel()
	master := redistest.Start(t)
	replica := redistest.Start(t)
	replica.Follow(t, master, master.Addr)
	name := redistest.NewProxy(t, master)
	a, b := startPair(t, name.Addr)
	replica.AwaitSync(t, master)
	replica.Promote(t)
	do(t, master, "config set maxmemory 1")
	awaitRefusal(t, a, b)
	name.Resolve(replica)
	awaitReached(t, a, b)
	a.acquire(t, want("after"))
	awaitOn(t, b.acquire(t, want("after")).Origin.ID, 2, "after", a, b)
}
