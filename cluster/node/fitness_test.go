package node_test

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"srsx/cluster/node"
	"srsx/test/kit/clustertest"
)

const kindTrial = 14

func TestSlowLeaderHandsOverOnlyToAFasterVoter(t *testing.T) {
	t.Parallel()
	const slow = 700 * time.Millisecond

	for name, disks := range map[string]struct {
		delays [3]time.Duration // the leader's first
		stays  bool
	}{
		"the others are faster": {[3]time.Duration{slow, slow / 2, 0}, false},
		"all are slow":          {[3]time.Duration{slow, slow / 2, 2 * slow}, true},
		"a follower is slow":    {[3]time.Duration{0, slow, 0}, true},
		"slower, but not slow":  {[3]time.Duration{slow / 10, 0, 0}, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := start(t, clustertest.Config{Voters: 3})
			propose(t, c.Leader(), putOrigin())

			peers := append([]*clustertest.Peer{c.Leader()}, c.Followers()...)
			for i, p := range peers {
				p.Disk().Slow(disks.delays[i])
			}

			for i := range 3 {
				propose(t, c.Leader(), place(strconv.Itoa(i), "peer"))
				time.Sleep(10 * time.Second)

				if (c.Leader() == peers[0]) != disks.stays {
					t.Errorf("%s: %s leads after %s", name, c.Leader().ID, peers[0].ID)
				}
			}
		})
	}
}

func TestLeaderBehindASmallMTUGivesWay(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, clustertest.Config{Voters: 3})
		propose(t, c.Leader(), putOrigin())

		unfit, healthy := c.Leader(), c.Followers()
		large := strings.Repeat("s", 200)
		c.Narrow(unfit)
		_, _ = unfit.Node.Propose(testContext(t), place(large, "peer"))
		time.Sleep(15 * time.Second)

		leader := c.WaitLeader(healthy...)
		propose(t, leader, place(large, "peer"))
		change := leader.Node.LastChange()
		if change.Reason == "" {
			t.Error("the change of the leader has no reason")
		}

		time.Sleep(time.Minute)
		if later := leader.Node.LastChange(); later != change {
			t.Errorf("beside a follower that lags, the leadership has changed to %+v", later)
		}

		c.Heal()
		c.RequireSame()
	})
}

// lagLog keeps the last warning that names a lagging voter.
type lagLog struct{ last atomic.Value }

func (l *lagLog) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "peer-lags") {
		l.last.Store(string(line))
	}

	return len(line), nil
}

func TestVoterThatCannotCatchUpIsNamed(t *testing.T) {
	t.Parallel()

	for name, hinder := range map[string]func(*clustertest.Cluster, *clustertest.Peer){
		"small MTU":    (*clustertest.Cluster).Narrow,
		"stalled disk": (*clustertest.Cluster).Mute,
		"full disk":    func(_ *clustertest.Cluster, p *clustertest.Peer) { p.Disk().Fail(syscall.ENOSPC) },
		"firewall":     func(c *clustertest.Cluster, p *clustertest.Peer) { c.Partition(p) },
	} {
		synctest.Test(t, func(t *testing.T) {
			var log lagLog
			c := start(t, clustertest.Config{
				Voters: 3, Tune: func(_ *clustertest.Peer, c *node.Config) { c.Log = slog.New(slog.NewTextHandler(&log, nil)) },
			})
			leader, behind := c.Leader(), c.Followers()[0]
			propose(t, leader, putOrigin())

			time.Sleep(15 * time.Second)
			if line := log.last.Load(); line != nil {
				t.Errorf("an idle cluster warns: %s", line)
			}

			hinder(c, behind)
			propose(t, leader, place(strings.Repeat("s", 200), "peer"))
			time.Sleep(time.Minute)

			if line, _ := log.last.Load().(string); !strings.Contains(line, "peer="+behind.ID+" ") {
				t.Errorf("%s: the warning is %q; want it to name %s", name, line, behind.ID)
			}
			if c.Leader() != leader {
				t.Errorf("%s: the leader has changed, although no other does better", name)
			}
		})
	}
}

func TestLeaderGivesWayToAVoterThatReachesAll(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, clustertest.Config{Voters: 3})
		leader, unheard, witness := c.Leader(), c.Followers()[0], c.Followers()[1]
		c.Cut(unheard, leader)

		time.Sleep(15 * time.Second)
		if c.Leader() != leader {
			t.Fatal("a short outage of one link has moved the lead")
		}

		for range 2 {
			time.Sleep(45 * time.Second)
			if c.Leader() != witness {
				t.Fatal("the voter that reaches both others does not lead")
			}
		}

		propose(t, unheard, putOrigin())
	})
}

// Shared load comes in bursts, so at any moment some voter may be faster than the leader.
func TestLeaderStaysUnderLoadThatAllShare(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, clustertest.Config{Voters: 3})
		leader := c.Leader()
		term := leader.Node.Status().Term
		random := rand.New(rand.NewPCG(1, 1))

		var proposing sync.WaitGroup
		defer proposing.Wait()

		for step := range 1200 {
			load := time.Duration(random.IntN(2)) * 400 * time.Millisecond
			for _, p := range c.Peers() {
				p.Disk().Slow(load + time.Duration(random.IntN(100))*time.Millisecond)
			}

			if step%10 == 0 {
				proposing.Go(func() { _, _ = leader.Node.Propose(t.Context(), putOrigin()) })
			}
			time.Sleep(100 * time.Millisecond)
		}

		if elections := leader.Node.Status().Term - term; elections > 0 {
			t.Errorf("%d elections: %s", elections, leader.Node.LastChange().Reason)
		}

		for _, p := range c.Peers() {
			p.Disk().Slow(0)
		}
	})
}

// crowdedRPC has no room for trials.
type crowdedRPC struct{ node.RPC }

func (r crowdedRPC) Call(ctx context.Context, to string, kind byte, request []byte) ([]byte, error) {
	if kind == kindTrial {
		<-ctx.Done()
	}

	return r.RPC.Call(ctx, to, kind, request)
}

func TestLeaderWhoseEntriesPassStaysAfterALateTrial(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, clustertest.Config{Voters: 3, Tune: func(_ *clustertest.Peer, c *node.Config) { c.RPC = crowdedRPC{c.RPC} }})
		leader := c.Leader()
		for _, p := range c.Peers() {
			p.Disk().Slow(time.Second / 4)
		}

		propose(t, leader, putOrigin())
		time.Sleep(20 * time.Second)

		if c.Leader() != leader {
			t.Error("the leader has given way, although all voters have its entries")
		}
	})
}

// blockedRPC passes no call from or to one peer, as when a large packet is lost again and again.
type blockedRPC struct {
	node.RPC

	self    string
	blocked *atomic.Value
}

func (r blockedRPC) Call(ctx context.Context, to string, kind byte, request []byte) ([]byte, error) {
	if id := r.blocked.Load(); id == r.self || id == to {
		<-ctx.Done()
		return nil, ctx.Err()
	}

	return r.RPC.Call(ctx, to, kind, request)
}

func TestLeaderThatGetsNoRequestsGivesWay(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var blocked atomic.Value
		c := start(t, clustertest.Config{Voters: 3, Tune: func(p *clustertest.Peer, c *node.Config) { c.RPC = blockedRPC{c.RPC, p.ID, &blocked} }})
		unfit := c.Leader()
		time.Sleep(5 * time.Second)

		blocked.Store(unfit.ID)
		time.Sleep(15 * time.Second)

		if c.Leader() == unfit {
			t.Error("the leader stays, because its idle log is everywhere")
		}
	})
}

func TestShortOutagesOfALinkDoNotAddUp(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, clustertest.Config{Voters: 3})
		leader, unheard := c.Leader(), c.Followers()[0]

		for range 10 {
			c.Reset(leader, unheard)
			c.Mute(unheard) // also the connections that are open
			time.Sleep(12 * time.Second)
			c.Heal()
			time.Sleep(time.Second)

			if c.Leader() != leader {
				t.Fatal("the lead has moved")
			}
		}
	})
}
