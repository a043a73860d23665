//go:build full

package gossip_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"

	"srsx/cluster/membership/gossip"
)

const manyPeers = 48

// usualTimers are those of production, without the periodic exchange of state.
func usualTimers(c *gossip.Config) {
	c.Rejoin = 0
	c.Tune(func(mc *memberlist.Config) { mc.PushPullInterval = 0 })
}

// startMany returns peers that all know each other and have settled.
func startMany(t *testing.T, lan *network) []*peer {
	t.Helper()
	all := []*peer{lan.start(t, "first", usualTimers)}
	for i := range manyPeers - 1 {
		all = append(all, lan.start(t, fmt.Sprint("peer", i), usualTimers))
		all[len(all)-1].joins(t, all[0])
	}
	time.Sleep(30 * time.Second)
	if slices.ContainsFunc(all, func(p *peer) bool { return len(p.Members()) != manyPeers }) {
		t.Fatal("the peers have not all met")
	}
	return all
}

func TestOnlyAFewPeersRetryTheFailedOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lan := newNetwork(t)
		all := startMany(t, lan)
		stopped := 0
		// A round takes 5 s on average with 40 live peers or more, and 4.5 s with 30 or more.
		for _, c := range []struct{ failed, perMinute int }{{1, 8 * 12}, {12, 36 * 60 * 2 / 9}} {
			for ; stopped < c.failed; stopped++ {
				all[1+stopped].stop()
			}
			time.Sleep(time.Minute)
			if !all[0].sees(fmt.Sprint("peer", stopped-1), gossip.Failed) {
				t.Fatal("the stopped peer has not failed")
			}
			before := lan.dials.Load()
			time.Sleep(time.Minute)
			if got := int(lan.dials.Load() - before); got < c.perMinute/3 || got > c.perMinute+60 {
				t.Errorf("%d failed peers got %d retries in a minute; want about %d", c.failed, got, c.perMinute)
			}
		}
	})
}

func TestLargeClusterSavesItsPeersLessOften(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lan := newNetwork(t)
		file := filepath.Join(t.TempDir(), "peers")
		seed := startMany(t, lan)[0]
		saving := lan.start(t, "saving", usualTimers, func(c *gossip.Config) { c.PeersFile = file })
		saving.joins(t, seed)
		time.Sleep(time.Second / 2)
		sizes := make(map[int]bool)
		for i := range 8 {
			lan.start(t, fmt.Sprint("late", i), usualTimers).joins(t, saving)
			time.Sleep(time.Second)
			saved, err := gossip.ReadMembers(file)
			if err != nil {
				t.Fatal(err)
			}
			sizes[len(saved)] = true
		}
		if len(sizes) < 2 || len(sizes) > 5 {
			t.Errorf("the file had %d versions during a join in each of 8 s; want one every 2 or 3 s", len(sizes))
		}
	})
}

// One DNS name may stand for all peers.
func TestNewcomerStopsAtTheFirstSeedsThatAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lan := newNetwork(t)
		var seeds []string
		for _, p := range startMany(t, lan) {
			seeds = append(seeds, p.Addr().String())
		}
		before := lan.dials.Load()
		newcomer := lan.start(t, "newcomer", usualTimers, func(c *gossip.Config) { c.Seeds = seeds })
		<-newcomer.Tried()
		if got := lan.dials.Load() - before; got > manyPeers/2 || len(newcomer.Members()) != manyPeers+1 {
			t.Errorf("%d exchanges showed %d peers; want 16 to show all %d", got, len(newcomer.Members())-1, manyPeers)
		}
	})
}
