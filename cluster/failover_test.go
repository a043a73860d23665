package cluster_test

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"srsx/cluster"
	"srsx/cluster/clustertest"
	"srsx/fsm"
)

// Long timeouts show that a result does not depend on a timeout.
const (
	longMultiplier = 10
	longTimeout    = longMultiplier * heartbeat
)

func longTimeouts(_ *clustertest.Peer, c *cluster.Config) { c.Multiplier = longMultiplier }

func TestKilledLeaderIsReplacedWithoutATimeout(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, clustertest.Config{Voters: 3, Tune: longTimeouts})
		propose(t, c.Leader(), putOrigin())
		var took []time.Duration
		for range 4 {
			leader, follower := c.Leader(), c.Followers()[0]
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
		if slices.Sort(took); took[1] > longTimeout/2 {
			t.Errorf("the next proposal took %v; want them not to wait for a timeout", took)
		}
	})
}

// proposeWithRetry retries while the outcome is unknown.
func proposeWithRetry(t *testing.T, p *clustertest.Peer, command fsm.Command) {
	t.Helper()
	for {
		_, err := p.Node.Propose(testContext(t), command)
		if err == nil {
			return
		}
		if !errors.Is(err, cluster.ErrUnknownOutcome) {
			t.Fatalf("Propose at %s: %v", p.ID, err)
		}
	}
}

func TestOneFalseDeathReportDoesNotDeposeTheLeader(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, clustertest.Config{Voters: 3})
		propose(t, c.Leader(), putOrigin())
		leader, term := c.Leader(), c.Leader().Node.Status().Term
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
				leader, follower := c.Leader(), c.Followers()[0]
				term := leader.Node.Status().Term
				cut(c, leader, follower)
				began := time.Now()
				c.Eventually("pass several election timeouts", func() bool {
					s := follower.Node.Status()
					return !s.LeaderlessSince.IsZero() && time.Since(s.LeaderlessSince) > 6*heartbeat || time.Since(began) > 16*heartbeat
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
		c.Eventually("elect another", func() bool { l := c.Leader(); return l != nil && l != leader })
	})
}
