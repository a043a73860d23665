package store

import (
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"srsx/test/kit/disktest"
	"srsx/test/kit/waittest"
)

func TestPeerRestartedAloneRecoversItsState(t *testing.T) {
	const commands, mayMiss = 2000, 20
	for name, order := range map[string][]raft.ServerID{"leader": {"a", "b", "c"}, "follower": {"b", "a", "c"}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := open(t, disktest.MemoryDir(t))
				peers := map[raft.ServerID]*peer{
					"a": startOn(t, s, clusterConfig("a")), "b": startInMemory(t, "b"), "c": startInMemory(t, "c"),
				}
				connect(peers)
				peers[order[0]].bootstrap(t, order...) // only the first knows the others, so it wins
				peers[order[0]].apply(t, commands, 8)
				waittest.Eventually(t, "a has applied all", func() bool { n, _ := peers["a"].fsm.state(); return n == commands })

				alone := startOn(t, crashed(t, s), raftConfig("a"))
				waittest.Eventually(t, "all but the last few are applied again", func() bool {
					n, _ := alone.fsm.state()
					return n >= commands-mayMiss
				})
				n, _ := alone.fsm.state()
				t.Logf("%d of %d recovered", n, commands)
				if alone.State() == raft.Leader || alone.Leader() != "" {
					t.Error("the peer leads, or follows a leader; want it alone")
				}
			})
		})
	}
}

// This defect of raft is one reason why the node replays the log itself. The test fails once raft
// fixes it.
func TestRaftForgetsItsMembersWhenItRestores(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := open(t, disktest.MemoryDir(t))
		before := startOn(t, s, raftConfig("a"))
		before.bootstrap(t, "a")
		before.apply(t, 10, 1)

		config := raftConfig("a")
		restored := startOn(t, crashed(t, s), config)
		if got := restored.GetConfiguration().Configuration().Servers; len(got) != 0 {
			t.Errorf("members after raft's replay = %+v; raft 1.8.0 has none", got)
		}
		config.RestoreCommittedLogs = false
		waiting := startOn(t, crashed(t, s), config)
		waittest.Eventually(t, "a leads when it does not restore", func() bool { return waiting.State() == raft.Leader })
	})
}

// RecoverCluster also works without a snapshot.
func TestRecoverClusterReplacesTheMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := open(t, disktest.MemoryDir(t))
		before := startOn(t, s, raftConfig("a"))
		before.bootstrap(t, "a")
		before.apply(t, 10, 1)
		before.stop()
		applied, sum := before.fsm.state()

		s = reopen(t, s)
		_, transport := raft.NewInmemTransport("a")
		err := raft.RecoverCluster(raftConfig("a"), &hashFSM{}, s, s, s.Snapshots(), transport, servers("a", "z"))
		if err != nil {
			t.Fatalf("RecoverCluster: %v", err)
		}
		s = reopen(t, s)
		after := startOn(t, s, raftConfig("a"))
		if got := after.GetConfiguration().Configuration(); !reflect.DeepEqual(got, servers("a", "z")) {
			t.Errorf("members %+v; want a and z", got)
		}
		if gotApplied, got := after.fsm.state(); gotApplied != applied || got != sum {
			t.Errorf("%d commands with state %x; want %d with %x", gotApplied, got, applied, sum)
		}
	})
}

// snapshotted runs one voter on a store until there are two snapshots and
// entries behind them, and returns its final state.
func snapshotted(t *testing.T, dir string, trailing uint64) (applied, sum uint64, ids []string) {
	t.Helper()
	s := open(t, dir)
	config := raftConfig("a")
	config.TrailingLogs = trailing
	p := startOn(t, s, config)
	p.bootstrap(t, "a")
	for range 2 {
		p.apply(t, 50, 1)
		if err := p.Raft.Snapshot().Error(); err != nil {
			t.Fatalf("Snapshot: %v", err)
		}
	}
	p.apply(t, 20, 1)
	list, err := s.Snapshots().List() // newest first
	if err != nil || len(list) != 2 {
		t.Fatalf("List = %d snapshots, %v; want 2", len(list), err)
	}
	p.stop()
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	applied, sum = p.fsm.state()
	return applied, sum, []string{list[0].ID, list[1].ID}
}

func TestDamagedSnapshotFallsBackToThePreviousOne(t *testing.T) {
	for _, file := range []string{"state.bin", "meta.json"} {
		t.Run(file, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				dir := disktest.MemoryDir(t)
				applied, sum, ids := snapshotted(t, dir, 1000)
				if err := os.Truncate(filepath.Join(dir, "snapshots", ids[0], file), 7); err != nil {
					t.Fatal(err)
				}
				p := startOn(t, open(t, dir), raftConfig("a"))
				waittest.Eventually(t, "all is applied again", func() bool { n, _ := p.fsm.state(); return n == applied })
				if _, got := p.fsm.state(); got != sum {
					t.Errorf("state %x; want %x as before", got, sum)
				}
			})
		})
	}
}

// Raft would start from the snapshot before and panic on the first entry that
// the log no longer has.
func TestDamagedSnapshotThatTheLogCannotReplaceIsRefused(t *testing.T) {
	for _, file := range []string{"state.bin", "meta.json"} {
		t.Run(file, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				dir := disktest.MemoryDir(t)
				_, _, ids := snapshotted(t, dir, 10)
				newest := filepath.Join(dir, "snapshots", ids[0])
				if err := os.Truncate(filepath.Join(newest, file), 7); err != nil {
					t.Fatal(err)
				}
				requireDamage(t, dir, newest, "it begins with entry")
			})
		})
	}
}

func requireDamage(t *testing.T, dir string, words ...string) {
	t.Helper()
	s, err := Open(dir, Options{})
	if err == nil {
		_ = s.Close()
	}
	if !errors.Is(err, ErrDamaged) {
		t.Fatalf("Open = %v; want %v", err, ErrDamaged)
	}
	for _, word := range append(words, recoveryAdvice) {
		if !strings.Contains(err.Error(), word) {
			t.Errorf("Open = %v; want %q in it", err, word)
		}
	}
}
