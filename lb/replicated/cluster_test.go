package replicated_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"srsx/cluster/node"
	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/liveness"
	"srsx/lb/replicated"
	"srsx/test/kit/clustertest"
	"srsx/test/kit/lbtest"
	"srsx/test/kit/waittest"
)

// raftPeers are balancers on a real Raft cluster.
type raftPeers struct {
	*clustertest.Cluster

	mu        sync.Mutex // guards balancers
	balancers map[string]*replicated.Balancer
}

// startCluster runs n peers until the test ends.
func startCluster(t *testing.T, n int, tune ...func(id string, c *replicated.Config)) *raftPeers {
	t.Helper()
	t.Cleanup(func() { time.Sleep(time.Minute) }) // some of raft's goroutines exit after a backoff
	r := &raftPeers{balancers: make(map[string]*replicated.Balancer)}
	groups := make(map[string]*group.Group)
	r.Cluster = clustertest.Start(t, clustertest.Config{Voters: n, Tune: func(p *clustertest.Peer, c *node.Config) {
		config := replicated.Config{Holder: fsm.Holder{Peer: p.ID, Epoch: uint64(time.Now().UnixNano())}, LeaseTTL: 3 * time.Second, Probe: alwaysAlive}
		for _, f := range tune {
			f(p.ID, &config)
		}
		config.Group = group.New(p.ID, p.ID)
		b := replicated.New(config)
		c.Observer = b
		c.Answer = config.Group.AnswerAsLeader
		c.Poll = config.Group.AnswerAsVoter
		c.OnLeadership = func(l node.Leadership) { b.SetLeader(l.Established) }
		r.mu.Lock()
		defer r.mu.Unlock()
		r.balancers[p.ID] = b
		groups[p.ID] = config.Group
	}})
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	t.Cleanup(func() { cancel(); running.Wait() })
	for _, p := range r.Peers() {
		groups[p.ID].Connect(group.Backend{AskLeader: p.Node.Ask, AskVoters: p.Node.Majority})
		running.Go(func() { r.of(p).Run(ctx, p.Node) })
	}
	for _, p := range r.Peers() {
		r.awaitReady(t, p)
	}
	return r
}

func (r *raftPeers) of(p *clustertest.Peer) *replicated.Balancer {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.balancers[p.ID]
}

// awaitReady waits until the leader answers the peer.
func (r *raftPeers) awaitReady(t *testing.T, p *clustertest.Peer) {
	t.Helper()
	waittest.Eventually(t, "the leader answers", func() bool {
		_, err := p.Node.Ask(t.Context(), []byte("\x02{}"))
		return err == nil && r.of(p).Decisive() == nil
	})
}

func TestContractOverRaft(t *testing.T) {
	for _, role := range []string{"leader", "follower"} {
		t.Run(role, func(t *testing.T) {
			lbtest.RunWithFakeClock(t, func(t *testing.T, probe liveness.Prober) lb.Balancer {
				t.Helper()
				c := startCluster(t, 3, func(_ string, c *replicated.Config) { c.Probe = probe })
				if role == "leader" {
					return c.of(c.WaitLeader())
				}
				c.WaitLeader()
				return c.of(c.Followers()[0])
			})
		})
	}
}

func registerOrigins(t *testing.T, b *replicated.Balancer, ids ...string) {
	t.Helper()
	for _, id := range ids {
		o := fakeOrigin(id)
		if err := b.Register(t.Context(), lb.Registration{Origin: o}); err != nil {
			t.Fatal(err)
		}
	}
}

func TestTwoPeersRaceForStreams(t *testing.T) { raceForStreams(t, 1000) }

func raceForStreams(t *testing.T, streams int) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3)
		followers := c.Followers()
		registerOrigins(t, c.of(followers[0]), "x", "y", "z")
		const callers = 64
		got := make([][]lb.OriginID, 2)
		var racing sync.WaitGroup
		for i, p := range followers[:2] {
			got[i] = make([]lb.OriginID, streams)
			for caller := range callers {
				racing.Go(func() {
					for n := caller; n < streams; n += callers {
						l, err := c.of(p).Acquire(t.Context(), want(fmt.Sprintf("s%d", n)))
						if err != nil {
							t.Errorf("Acquire: %v", err)
							return
						}
						got[i][n] = l.Origin.ID
					}
				})
			}
		}
		racing.Wait()
		if !slices.Equal(got[0], got[1]) {
			t.Error("two peers got different origins for a stream")
		}
		c.RequireSame()
	})
}

// During a rolling restart the peers' limits differ. The leader's limits apply, and all peers must
// still reach the same state.
func TestPeersOfDifferentLimitsAgree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const strict, most = "peer-0", 3
		c := startCluster(t, 3, func(id string, c *replicated.Config) {
			if id == strict {
				c.Limits = lb.Limits{Origins: 2, Placements: most}
			}
		})
		c.Elect(c.Peer(0))
		c.awaitReady(t, c.Peer(1))
		registerOrigins(t, c.of(c.Peer(1)), "x", "y")
		refused := func(err error) bool { return errors.Is(err, lb.ErrLimit) }
		for n := range 2 * most {
			if _, err := c.of(c.Peer(1)).Acquire(t.Context(), want(fmt.Sprint("s", n))); refused(err) != (n >= most) {
				t.Errorf("Acquire of stream %d under a strict leader = %v; want %d streams", n, err, most)
			}
		}
		z := fakeOrigin("z")
		if err := c.of(c.Peer(1)).Register(t.Context(), lb.Registration{Origin: z}); !refused(err) {
			t.Errorf("Register of a third origin under a strict leader = %v; want ErrLimit", err)
		}

		c.Elect(c.Peer(1))
		c.awaitReady(t, c.Peer(0))
		registerOrigins(t, c.of(c.Peer(0)), "z")
		for n := range 2 * most {
			if _, err := c.of(c.Peer(0)).Acquire(t.Context(), want(fmt.Sprint("s", n))); err != nil {
				t.Errorf("Acquire of stream %d under a leader without limits = %v", n, err)
			}
		}
		c.RequireSame()
	})
}

func TestMinorityServesOnlyKnownStreams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3)
		leader := c.WaitLeader()
		alone := c.Followers()[0]
		registerOrigins(t, c.of(leader), "x", "y")
		known, err := c.of(leader).Acquire(t.Context(), want("known"))
		if err != nil {
			t.Fatal(err)
		}
		waittest.Eventually(t, "the placement reaches all", func() bool {
			_, _, ok := c.of(alone).Lookup(known.Placement.Stream)
			return ok
		})
		c.Partition(alone)
		if l, err := c.of(alone).Acquire(t.Context(), want("known")); err != nil || l.Origin.ID != known.Origin.ID {
			t.Errorf("Acquire of a known stream = %s, %v; want %s", l.Origin.ID, err, known.Origin.ID)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := c.of(alone).Acquire(ctx, want("new")); !errors.Is(err, lb.ErrUndecided) {
			t.Errorf("Acquire of a new stream = %v; want ErrUndecided", err)
		}
		c.Heal()
		waittest.Eventually(t, "the majority knows both holders", func() bool {
			p, _, _ := c.of(leader).Lookup(known.Placement.Stream)
			return len(p.Holders) == 2
		})
		if _, err := c.of(alone).Acquire(t.Context(), want("new")); err != nil {
			t.Errorf("Acquire after the split = %v", err)
		}
	})
}

func TestNextLeaderDecides(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3)
		leader := c.WaitLeader()
		registerOrigins(t, c.of(leader), "x", "y")
		var rest []*clustertest.Peer
		for _, p := range c.Peers() {
			if p != leader {
				rest = append(rest, p)
			}
		}
		c.Partition(leader)
		c.WaitLeader(rest...)
		for _, p := range rest {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			if _, err := c.of(p).Acquire(ctx, want("new")); err != nil {
				t.Errorf("Acquire at the majority = %v", err)
			}
			cancel()
		}
	})
}
