package node_test

import (
	"errors"
	"fmt"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"srsx/cluster/node"
	"srsx/test/kit/clustertest"
	"srsx/test/kit/waittest"
)

func TestStalledDiskFencesThePeer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, clustertest.Config{Voters: 3})
		propose(t, c.Leader(), putOrigin())
		names := placeMany(t, c.Leader(), "before", 10)
		old := c.Leader()
		release := old.Disk().Hang()
		defer release()
		stuck := make(chan error, 1)
		go func() {
			_, err := old.Node.Propose(t.Context(), place("stuck", old.ID))
			stuck <- err
		}()
		others := slices.DeleteFunc(c.Peers(), func(p *clustertest.Peer) bool { return p == old })
		c.WaitLeader(others...)
		names = append(names, placeMany(t, others[0], "elsewhere", 10)...)

		if s := old.Node.Status(); !s.Fenced || s.Leader != "" {
			t.Errorf("Status = %+v; want fenced", s)
		}
		if _, err := old.Node.Propose(testContext(t), place("new", old.ID)); !errors.Is(err, node.ErrFenced) {
			t.Errorf("Propose = %v; want ErrFenced", err)
		}
		if err := old.Node.Barrier(testContext(t)); !errors.Is(err, node.ErrFenced) {
			t.Errorf("Barrier = %v; want ErrFenced", err)
		}
		if _, err := old.Node.Ask(testContext(t), nil); !errors.Is(err, node.ErrFenced) {
			t.Errorf("Ask = %v; want ErrFenced", err)
		}
		if known(old, "before-1") != 1 {
			t.Error("a fenced peer does not serve what it knows")
		}

		release()
		if err := <-stuck; err == nil || errors.Is(err, node.ErrNoLeader) {
			t.Errorf("the blocked proposal ended with %v; want an unknown outcome", err)
		}
		c.WaitLeader()
		c.RequireSame()
		if got := known(old, names...); got != len(names) {
			t.Errorf("%s knows %d of %d after its disk came back", old.ID, got, len(names))
		}
	})
}

func TestCloseDoesNotWaitForAStalledDisk(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, clustertest.Config{Voters: 3})
		propose(t, c.Leader(), putOrigin())
		old := c.Leader()
		release := old.Disk().Hang()
		go func() { _, _ = old.Node.Propose(t.Context(), place("stuck", old.ID)) }() // its outcome is not known
		waittest.Eventually(t, "the peer is fenced", func() bool { return old.Node.Status().Fenced })
		closed := make(chan error, 1)
		go func() { closed <- old.Node.Shutdown(t.Context()) }()
		select {
		case err := <-closed:
			if !errors.Is(err, node.ErrFenced) {
				t.Errorf("Shutdown = %v; want ErrFenced", err)
			}
		case <-time.After(waittest.Timeout):
			t.Error("Shutdown waits for the disk")
		}
		release()
	})
}

func TestFullDiskMovesTheLeadership(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, clustertest.Config{Voters: 3})
		propose(t, c.Leader(), putOrigin())
		old := c.Leader()
		old.Disk().Fail(syscall.ENOSPC)
		if _, err := old.Node.Propose(testContext(t), place("lost", old.ID)); !errors.Is(err, node.ErrUnknownOutcome) {
			t.Errorf("Propose on a full disk = %v; want ErrUnknownOutcome", err)
		}
		others := slices.DeleteFunc(c.Peers(), func(p *clustertest.Peer) bool { return p == old })
		waittest.Eventually(t, "another peer leads", func() bool { l := c.Leader(); return l != nil && l != old })
		placeMany(t, others[0], "elsewhere", 10)
		old.Disk().Fail(nil)
		c.WaitLeader()
		c.RequireSame()
	})
}

// Raft panics if it cannot store a new term.
func TestPeerThatCannotStoreItsTermIsFenced(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, clustertest.Config{Voters: 3})
		propose(t, c.Leader(), putOrigin())
		placeMany(t, c.Leader(), "before", 2)
		c.RequireSame()
		for i, repair := range []func(*clustertest.Peer){
			func(p *clustertest.Peer) { p.Disk().Fail(nil) },
			func(p *clustertest.Peer) { p.Kill(); p.Start() },
		} {
			old := c.WaitLeader()
			others := c.Followers()
			old.Disk().Fail(syscall.ENOSPC)
			_, _ = old.Node.Propose(testContext(t), place("lost", old.ID)) // makes the leader step down
			waittest.Eventually(t, "the peer is fenced", func() bool { return old.Node.Status().Fenced })
			c.WaitLeader(others...)
			if known(old, "before-0", "before-1") != 2 {
				t.Errorf("%s is fenced and does not serve what it knows", old.ID)
			}
			placeMany(t, others[0], fmt.Sprint("elsewhere", i), 2)
			repair(old)
			c.WaitLeader()
			c.RequireSame()
		}
	})
}

// With pipelining, raft would stop replicating to this follower.
func TestFollowerCatchesUpAfterAFullDisk(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, clustertest.Config{Voters: 3})
		propose(t, c.Leader(), putOrigin())
		leader := c.Leader()
		follower := c.Followers()[0]
		for range 10 {
			l := startLoad(t, leader, 16)
			follower.Disk().Fail(syscall.ENOSPC)
			refuse := follower.Disk().Hang()
			awaitProgress(t, l) // so that messages queue up behind the one that is refused
			refuse()
			follower.Disk().Fail(nil)
			awaitProgress(t, l) // so that more messages follow the refusal
			l.end()
			l.requireOnly(t, "unknown", "refused")
			applied := leader.Node.Status().Applied
			waittest.Eventually(t, "the follower catches up", func() bool { return follower.Node.Status().Applied >= applied })
		}
		c.RequireSame()
	})
}

func TestFollowerCatchesUpPromptlyAfterALongDiskOutage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, clustertest.Config{Voters: 3})
		propose(t, c.Leader(), putOrigin())
		c.RequireSame()
		follower := c.Followers()[0]
		follower.Disk().Fail(syscall.ENOSPC)
		placeMany(t, c.Leader(), "missed", 1)
		time.Sleep(12 * time.Second) // raft's backoff would be ten seconds by now
		if err := follower.Node.WriteError(); !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("WriteError = %v; want ENOSPC", err)
		}
		follower.Disk().Fail(nil)
		time.Sleep(2 * time.Second)
		if err := follower.Node.WriteError(); err != nil {
			t.Errorf("WriteError after the disk was freed = %v", err)
		}
		if known(follower, "missed-0") != 1 {
			t.Error("the follower is still stale two seconds after its disk was freed")
		}
	})
}

// A full disk still lets raft delete the entries that conflict with those of a new leader.
func TestPeerCatchesUpIfItsDiskRefusesToReplaceEntries(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, clustertest.Config{Voters: 3})
		propose(t, c.Leader(), putOrigin())

		for i, repair := range []func(*clustertest.Peer){
			func(p *clustertest.Peer) { p.Disk().FailEntries(nil) },
			func(p *clustertest.Peer) {
				p.Kill()
				p.Start()
			},
		} {
			old := c.WaitLeader()
			others := c.Followers()
			c.Partition(old)
			_, _ = old.Node.Propose(testContext(t), place("lost", old.ID)) // stays in its log alone
			placeMany(t, c.WaitLeader(others...), fmt.Sprint("elsewhere", i), 2)

			old.Disk().FailEntries(syscall.ENOSPC)
			c.Heal()
			waittest.Eventually(t, "the disk refuses the new entries", func() bool { return old.Node.WriteError() != nil })

			repair(old)
			c.RequireSame()
			if err := old.Node.WriteError(); err != nil {
				t.Errorf("WriteError after the repair = %v", err)
			}
		}
	})
}
