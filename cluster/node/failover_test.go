package node_test

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"srsx/cluster/node"
	"srsx/fsm"
	"srsx/test/kit/clustertest"
	"srsx/test/kit/waittest"
)

// Long timeouts show that a result does not depend on a timeout.
const (
	longMultiplier = 10
	longTimeout    = longMultiplier * heartbeat
)

func longTimeouts(_ *clustertest.Peer, c *node.Config) { c.Multiplier = longMultiplier }

func TestKilledLeaderIsReplacedWithoutATimeout(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, clustertest.Config{Voters: 3, Tune: longTimeouts})
		propose(t, c.Leader(), putOrigin())
		var took []time.Duration
		for range 4 {
			leader := c.Leader()
			follower := c.Followers()[0]
			began := time.Now()
			leader.Kill()
			proposeWithRetry(t, follower, place(leader.ID+time.Now().String(), follower.ID))
			took = append(took, time.Since(began))
			leader.Start()
			c.WaitLeader()
			// A restart resets the limit of one fast election in 10 s.
			for _, p := range c.Followers() {
				p.Stop()
				p.Start()
			}
			c.WaitLeader().Stop()
			for i := range 3 {
				if p := c.Peer(i); p.Node == nil {
					p.Start()
				}
			}
			c.ElectFreshest()
		}
		// An election may still fail by a split vote.
		slices.Sort(took)
		if took[1] > longTimeout/2 {
			t.Errorf("the next proposal took %v; want them not to wait for a timeout", took)
		}
	})
}

// slowLog delays each request that has entries.
type slowLog struct{ node.Transport }

func (s slowLog) AppendEntries(id raft.ServerID, addr raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if len(req.Entries) > 0 {
		time.Sleep(voteDelay)
	}

	return s.Transport.AppendEntries(id, addr, req, resp)
}

// A founding voter hears of its leader before it learns that it has a vote.
func TestFirstLeaderIsWatchedAtOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, clustertest.Config{Voters: 3, Tune: func(p *clustertest.Peer, config *node.Config) {
			longTimeouts(p, config)
			config.Transport = slowLog{config.Transport}
		}})
		propose(t, c.Leader(), putOrigin())
		c.RequireSame()
		time.Sleep(50 * time.Millisecond)

		follower := c.Followers()[0]
		term := follower.Node.Status().Term
		c.Leader().Kill()
		time.Sleep(50 * time.Millisecond)

		if follower.Node.Status().Term == term {
			t.Error("no election has begun")
		}
	})
}

// slowVotes delays each request for a vote, as a slow disk does.
type slowVotes struct{ node.Transport }

const voteDelay = 100 * time.Millisecond

func (s slowVotes) RequestVote(id raft.ServerID, addr raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	time.Sleep(voteDelay)

	return s.Transport.RequestVote(id, addr, req, resp)
}

func TestLeaderThatHandsOverAndExitsCausesOneElection(t *testing.T) {
	t.Parallel()

	for i := range 2 { // one of the followers is the better candidate
		synctest.Test(t, func(t *testing.T) {
			c := start(t, clustertest.Config{Voters: 3, Tune: func(_ *clustertest.Peer, config *node.Config) {
				config.Multiplier = longMultiplier
				config.Transport = slowVotes{config.Transport}
			}})
			propose(t, c.Leader(), putOrigin())
			c.RequireSame()

			leader := c.Leader()
			successor := c.Followers()[i]
			term := leader.Node.Status().Term

			ctx, cancel := context.WithTimeout(t.Context(), voteDelay/2)
			defer cancel()

			_ = leader.Node.TransferLeadership(ctx, successor.ID) // it ends before the votes are in
			leader.Kill()
			time.Sleep(longTimeout / 2)

			if s := successor.Node.Status(); !s.Established || s.Term != term+1 {
				t.Errorf("the successor is %+v; want it to lead in term %d", s, term+1)
			}
		})
	}
}

// proposeWithRetry retries while the outcome is unknown.
func proposeWithRetry(t *testing.T, p *clustertest.Peer, command fsm.Command) {
	t.Helper()
	for {
		_, err := p.Node.Propose(testContext(t), command)
		if err == nil {
			return
		}
		if !errors.Is(err, node.ErrUnknownOutcome) {
			t.Fatalf("Propose at %s: %v", p.ID, err)
		}
	}
}

func TestOneFalseDeathReportDoesNotDeposeTheLeader(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, clustertest.Config{Voters: 3})
		propose(t, c.Leader(), putOrigin())
		leader := c.Leader()
		term := c.Leader().Node.Status().Term
		c.Reset(c.Followers()[0], leader)
		for began := time.Now(); time.Since(began) < 2*heartbeat; time.Sleep(20 * time.Millisecond) {
			propose(t, leader, place(time.Now().String(), leader.ID))
		}
		if s := leader.Node.Status(); s.Term != term || !s.Established {
			t.Errorf("the leader is %+v; want it to lead as before, in term %d", s, term)
		}
	})
}

func TestOneWayCutDoesNotDeposeTheLeader(t *testing.T) {
	for name, cut := range map[string]func(c *clustertest.Cluster, leader, follower *clustertest.Peer){
		"follower hears nothing":  func(c *clustertest.Cluster, l, f *clustertest.Peer) { c.Cut(l, f) },
		"follower is not heard":   func(c *clustertest.Cluster, l, f *clustertest.Peer) { c.Cut(f, l) },
		"follower is partitioned": func(c *clustertest.Cluster, _, f *clustertest.Peer) { c.Partition(f) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := start(t, clustertest.Config{Voters: 3})
				propose(t, c.Leader(), putOrigin())
				leader := c.Leader()
				follower := c.Followers()[0]
				term := leader.Node.Status().Term
				cut(c, leader, follower)
				began := time.Now()
				waittest.Eventually(t, "several election timeouts pass", func() bool {
					s := follower.Node.Status()
					return (!s.LeaderlessSince.IsZero() && time.Since(s.LeaderlessSince) > 6*heartbeat) || time.Since(began) > 16*heartbeat
				})
				propose(t, leader, place("meanwhile", leader.ID))
				c.Heal()
				c.WaitLeader()
				c.RequireSame()
				if s := leader.Node.Status(); s.Term != term || !s.Established {
					t.Errorf("the leader is %+v; want it to lead as before, in term %d", s, term)
				}
			})
		})
	}
}

func TestMajorityOfDeathReportsDeposesTheLeader(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, clustertest.Config{Voters: 5, Tune: longTimeouts})
		leader := c.Leader()
		for _, p := range c.Followers()[:2] {
			c.Reset(p, leader)
		}
		// Two of five are not enough.
		propose(t, leader, putOrigin())
		if s := leader.Node.Status(); !s.Established {
			t.Errorf("two of five deposed the leader: %+v", s)
		}
		// Heartbeats still arrive, so no timeout can cause this election.
		for _, p := range c.Followers() {
			c.Reset(p, leader)
		}
		waittest.Eventually(t, "another peer leads", func() bool { l := c.Leader(); return l != nil && l != leader })
	})
}

// countedCalls counts the requests for an endorsement, and the processes that a peer watches.
type countedCalls struct {
	node.RPC
	node.Processes

	count *atomic.Int64
}

func (c countedCalls) Call(ctx context.Context, to string, kind byte, request []byte) ([]byte, error) {
	if kind == node.KindEndorse {
		c.count.Add(1)
	}
	return c.RPC.Call(ctx, to, kind, request)
}

func (c countedCalls) AwaitDeath(ctx context.Context, id string) error {
	c.count.Add(1)
	return c.Processes.AwaitDeath(ctx, id)
}

func TestReplicaWatchesTheLeaderOnlyOnceItVotes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const replica = "peer-3"
		var calls atomic.Int64
		c := start(t, clustertest.Config{Voters: 3, Replicas: 1, Tune: func(p *clustertest.Peer, c *node.Config) {
			if p.ID == replica {
				counted := countedCalls{c.RPC, c.Processes, &calls}
				c.RPC = counted
				c.Processes = counted
			}
		}})
		c.Leader().Kill()
		leader := c.WaitLeader()
		if got := calls.Load(); got != 0 {
			t.Errorf("the replica watched a leader or asked for an endorsement %d times; want never", got)
		}
		if err := leader.Node.Raft().AddVoter(replica, replica, 0, time.Second).Error(); err != nil {
			t.Fatal(err)
		}
		waittest.Eventually(t, "the new voter watches the leader", func() bool { return calls.Load() > 0 })
	})
}

// refusedCalls counts the calls of a peer and refuses them all.
type refusedCalls struct {
	node.RPC

	count *atomic.Int64
}

func (c refusedCalls) Call(context.Context, string, byte, []byte) ([]byte, error) {
	c.count.Add(1)
	return nil, node.ErrUnsent
}

func TestRetriesAtAnUnreachableLeaderBackOff(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Int64
		c := start(t, clustertest.Config{Voters: 1, Replicas: 1, Tune: func(p *clustertest.Peer, c *node.Config) {
			if p.ID == "peer-1" {
				c.RPC = refusedCalls{c.RPC, &calls}
			}
		}})
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		if _, err := c.Peer(1).Node.Ask(ctx, nil); !errors.Is(err, node.ErrNoLeader) {
			t.Errorf("Ask = %v; want ErrNoLeader", err)
		}
		if got := calls.Load(); got < 8 || got > 15 {
			t.Errorf("%d attempts in 2 s; want about four a second", got)
		}
	})
}
