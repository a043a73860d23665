package node_test

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"srsx/cluster/node"
	"srsx/test/kit/clustertest"
	"srsx/test/kit/waittest"
)

func serverOf(p *clustertest.Peer, id string) (node.Server, bool) {
	servers := p.Node.Servers()
	i := slices.IndexFunc(servers, func(s node.Server) bool { return s.ID == id })
	if i < 0 {
		return node.Server{}, false
	}
	return servers[i], true
}

func TestPeerJoinsIsPromotedAndLeaves(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, clustertest.Config{Voters: 3})
		propose(t, c.Leader(), putOrigin())
		names := placeMany(t, c.Leader(), "before", 10)
		caller := c.Followers()[0]
		joiner := c.NewPeer()
		if has, err := joiner.Node.HasState(); has || err != nil {
			t.Errorf("HasState of a new peer = %t, %v; want false", has, err)
		}
		if err := addNonvoter(t, c, joiner.ID); err != nil {
			t.Fatal(err)
		}
		c.WaitLeader()
		c.RequireSame()
		if s, ok := serverOf(joiner, joiner.ID); !ok || s.Voter {
			t.Errorf("the joiner is %+v, %t; want a replica", s, ok)
		}
		if got := known(joiner, names...); got != len(names) {
			t.Errorf("the joiner knows %d of %d", got, len(names))
		}
		for _, step := range []struct {
			do    func() error
			voter bool
		}{
			{func() error { return promote(t, c, joiner.ID) }, true},
			{func() error { return promote(t, c, joiner.ID) }, true},
			{func() error { return addNonvoter(t, c, joiner.ID) }, true},
			{func() error { return demote(t, c, joiner.ID) }, false},
		} {
			if err := step.do(); err != nil {
				t.Fatal(err)
			}
			if s, ok := serverOf(c.Leader(), joiner.ID); !ok || s.Voter != step.voter {
				t.Errorf("the joiner is %+v, %t; want voter %t", s, ok, step.voter)
			}
		}
		if err := remove(t, c, joiner.ID); err != nil {
			t.Fatal(err)
		}
		if _, ok := serverOf(c.Leader(), joiner.ID); ok {
			t.Error("the peer is still a member")
		}
		self := []node.Server{{ID: caller.ID, Addr: caller.ID, Voter: true}}
		if err := caller.Node.Bootstrap(testContext(t), self); !errors.Is(err, node.ErrHasState) {
			t.Errorf("Bootstrap over a cluster = %v; want ErrHasState", err)
		}
	})
}

func TestLeaderRemovesItself(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, clustertest.Config{Voters: 3})
		propose(t, c.Leader(), putOrigin())
		old := c.Leader()
		if err := remove(t, c, old.ID); err != nil {
			t.Fatal(err)
		}
		waittest.Eventually(t, "another peer leads", func() bool { l := c.Leader(); return l != nil && l != old })
		propose(t, c.Leader(), place("after", "peer"))
		if known(old, "after") != 0 {
			t.Error("a removed peer receives new placements")
		}
	})
}

func TestLeadershipMovesToAFreshPeerOnly(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, clustertest.Config{Voters: 3, Replicas: 1})
		propose(t, c.Leader(), putOrigin())
		old := c.Leader()
		to := c.Followers()[0]
		if to.ID == c.Peer(3).ID {
			to = c.Followers()[1]
		}
		term := old.Node.Status().Term
		if err := old.Node.TransferLeadership(testContext(t), c.Peer(3).ID); !errors.Is(err, node.ErrNotFresh) {
			t.Errorf("TransferLeadership to a replica = %v; want ErrNotFresh", err)
		}
		if err := old.Node.TransferLeadership(testContext(t), "unknown"); !errors.Is(err, node.ErrUnknownMember) {
			t.Errorf("TransferLeadership to an unknown peer = %v; want ErrUnknownMember", err)
		}
		to.Kill()
		if err := old.Node.TransferLeadership(testContext(t), to.ID); !errors.Is(err, node.ErrNotFresh) {
			t.Errorf("TransferLeadership to a dead peer = %v; want ErrNotFresh", err)
		}
		if s := old.Node.Status(); s.Term != term || !s.Established {
			t.Errorf("refused transfers left %+v; want term %d", s, term)
		}
		propose(t, old, place("meanwhile", old.ID))
		to.Start()
		c.WaitLeader()
		c.RequireSame()
		if err := c.Peer(3).Node.TransferLeadership(testContext(t), to.ID); err != nil {
			t.Fatal(err)
		}
		waittest.Eventually(t, "the target leads", func() bool { return c.WaitLeader() == to })
	})
}

func TestShutdownHandsOver(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, clustertest.Config{Voters: 3, Tune: func(p *clustertest.Peer, c *node.Config) {
			longTimeouts(p, c)
			c.Processes = nil // disables fast failover
		}})
		propose(t, c.Leader(), putOrigin())
		old := c.Leader()
		follower := c.Followers()[0]

		began := time.Now() // on the fake clock
		old.Stop()
		propose(t, follower, place("after", follower.ID))

		took := time.Since(began)
		if took > longTimeout/2 {
			t.Errorf("the next proposal took %v; want it not to wait for an election timeout", took)
		}
		if _, ok := serverOf(follower, old.ID); !ok {
			t.Error("a stopped peer is not a member any more")
		}
	})
}

// reconfigure changes the membership at the leader, as package quorum does.
func reconfigure(t *testing.T, c *clustertest.Cluster, change func(node.Consensus) raft.Future) error {
	t.Helper()
	waittest.Eventually(t, "a peer leads", func() bool { return c.Leader() != nil })
	local := c.Leader().Node
	return local.AwaitFuture(testContext(t), func() raft.Future { return change(local.Raft()) })
}

func addNonvoter(t *testing.T, c *clustertest.Cluster, id string) error {
	t.Helper()
	return reconfigure(t, c, func(r node.Consensus) raft.Future {
		return r.AddNonvoter(raft.ServerID(id), raft.ServerAddress(id), 0, 0)
	})
}

func promote(t *testing.T, c *clustertest.Cluster, id string) error {
	t.Helper()
	return reconfigure(t, c, func(r node.Consensus) raft.Future {
		return r.AddVoter(raft.ServerID(id), raft.ServerAddress(id), 0, 0)
	})
}

func demote(t *testing.T, c *clustertest.Cluster, id string) error {
	t.Helper()
	return reconfigure(t, c, func(r node.Consensus) raft.Future {
		return r.DemoteVoter(raft.ServerID(id), 0, 0)
	})
}

func remove(t *testing.T, c *clustertest.Cluster, id string) error {
	t.Helper()
	return reconfigure(t, c, func(r node.Consensus) raft.Future {
		return r.RemoveServer(raft.ServerID(id), 0, 0)
	})
}
