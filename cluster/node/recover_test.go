package node_test

import (
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"srsx/cluster/node"
	"srsx/test/kit/clustertest"
	"srsx/test/kit/waittest"
)

func TestAllRestartAndNothingIsLost(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, clustertest.Config{Voters: 3, Replicas: 1})
		propose(t, c.Leader(), putOrigin())
		for _, p := range c.Peers() {
			placeMany(t, p, p.ID, 100)
		}
		c.RequireSame()
		before := c.Leader().State()
		servers := fmt.Sprint(c.Leader().Node.Servers())
		for _, how := range []func(*clustertest.Peer){(*clustertest.Peer).Kill, (*clustertest.Peer).Stop} {
			peers := c.Peers()
			for _, p := range peers {
				how(p)
			}
			for _, p := range peers {
				p.Start()
			}
			c.ElectFreshest()
			c.RequireSame()
			if after := c.Leader().State(); after != before {
				t.Errorf("state after restart = %s; want %s", after, before)
			}
			if after := fmt.Sprint(c.Leader().Node.Servers()); after != servers {
				t.Errorf("members after restart = %s; want %s", after, servers)
			}
		}
		propose(t, c.Followers()[0], place("after", "peer"))
		c.RequireSame()
	})
}

// The peer crashed after raft stored the term and before it stored the configuration.
func TestInterruptedBootstrapCanBeRetried(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, clustertest.Config{Voters: 1})
		for _, crash := range []struct {
			term     uint64
			hasState bool
		}{{1, false}, {2, true}} { // term 2 comes from a real leader
			p := c.NewPeer()
			p.Kill()
			p.TuneNext(func(config *node.Config) {
				if err := config.Stable.SetUint64([]byte("CurrentTerm"), crash.term); err != nil {
					t.Fatal(err)
				}
			})
			p.Start()
			if has, err := p.Node.HasState(); has != crash.hasState || err != nil {
				t.Errorf("HasState with term %d and no log = %t, %v; want %t", crash.term, has, err, crash.hasState)
			}
			err := p.Node.Bootstrap(testContext(t), []node.Server{{ID: p.ID, Addr: p.ID, Voter: true}})
			if errors.Is(err, node.ErrHasState) != crash.hasState {
				t.Errorf("Bootstrap with term %d and no log = %v; want ErrHasState %t", crash.term, err, crash.hasState)
			}
		}
	})
}

func TestPeerRestartedAloneServesItsState(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const count = 5000
		c := start(t, clustertest.Config{Voters: 3, Tune: func(_ *clustertest.Peer, c *node.Config) {
			c.EntrySize = 256 // as many entries as thrice the calls
		}})
		propose(t, c.Leader(), putOrigin())
		var names []string
		for i := range 10 {
			names = append(names, placeMany(t, c.Followers()[0], fmt.Sprintf("known-%d", i), count/10)...)
		}
		c.RequireSame()
		alone := c.Followers()[1]
		waittest.Eventually(t, "the commit index is saved", func() bool {
			index, _ := alone.Disk().GetUint64([]byte("SrsxCommitted"))
			return index == alone.Node.Status().Applied
		})
		for _, p := range c.Peers() {
			p.Kill()
		}
		alone.Start()
		if got := known(alone, names...); got != count {
			t.Errorf("alone, it knows %d of %d right after its start", got, count)
		}
		ctx, cancel := contextFor(t, heartbeat)
		defer cancel()
		if _, err := alone.Node.Propose(ctx, place("new", alone.ID)); !errors.Is(err, node.ErrNoLeader) {
			t.Errorf("Propose alone = %v; want ErrNoLeader", err)
		}
	})
}

func TestSnapshotAndLogTogetherAreTheState(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, clustertest.Config{Voters: 3, Tune: func(_ *clustertest.Peer, c *node.Config) {
			c.TrailingEntries = 1
		}})
		propose(t, c.Leader(), putOrigin())
		names := placeMany(t, c.Leader(), "in-snapshot", 200)
		c.RequireSame()
		for _, p := range c.Peers() {
			if err := p.Node.SnapshotNow(testContext(t)); err != nil {
				t.Fatal(err)
			}
		}
		for i := range 20 {
			names = append(names, placeMany(t, c.Leader(), fmt.Sprintf("in-log-%d", i), 5)...)
		}
		c.RequireSame()
		before := c.Leader().State()
		p := c.Followers()[0]
		for _, q := range c.Peers() {
			q.Kill()
		}
		p.Start()
		if got := known(p, names...); got < len(names)-5 {
			t.Errorf("alone, it knows %d of %d", got, len(names))
		}
		for i := range 3 {
			if q := c.Peer(i); q != p {
				q.Start()
			}
		}
		c.ElectFreshest()
		c.RequireSame()
		if after := p.State(); after != before {
			t.Errorf("state after restart = %s; want %s", after, before)
		}
	})
}

func TestPeerFarBehindGetsASnapshot(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		observerOf, observe := observers()
		c := start(t, clustertest.Config{Voters: 3, Tune: func(p *clustertest.Peer, c *node.Config) {
			observe(p, c)
			c.TrailingEntries = 1
		}})
		propose(t, c.Leader(), putOrigin())
		late := c.Followers()[0]
		late.Kill()
		var names []string
		for i := range 10 {
			names = append(names, placeMany(t, c.Leader(), fmt.Sprintf("missed-%d", i), 50)...)
		}
		for _, p := range c.Peers() {
			if err := p.Node.SnapshotNow(testContext(t)); err != nil {
				t.Fatal(err)
			}
		}
		late.Start()
		waittest.Eventually(t, "the late peer catches up", func() bool { return known(late, names...) == len(names) })
		propose(t, late, place("own", late.ID))
		c.RequireSame()
		if l := observerOf(late.ID); len(l.placed) != len(names)+1 {
			t.Errorf("observer knows %d placements; want %d", len(l.placed), len(names)+1)
		}
	})
}

// unreadableSnapshots returns snapshots that pass the store's checksums but that fsm cannot decode.
type unreadableSnapshots struct {
	raft.SnapshotStore
	ids []string
}

// corrupt makes all existing snapshots unreadable.
func corrupt(c *node.Config) { corruptNewest(c, math.MaxInt) }

func corruptNewest(c *node.Config, count int) {
	u := &unreadableSnapshots{SnapshotStore: c.Snapshots}
	list, _ := c.Snapshots.List()
	for _, meta := range list[:min(count, len(list))] {
		u.ids = append(u.ids, meta.ID)
	}
	c.Snapshots = u
}

func (u *unreadableSnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, source, err := u.SnapshotStore.Open(id)
	if err == nil && slices.Contains(u.ids, id) {
		_ = source.Close()
		source = io.NopCloser(strings.NewReader("not a snapshot"))
	}
	return meta, source, err
}

func TestLogReplacesAnUnreadableSnapshot(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, clustertest.Config{Voters: 1})
		p := c.Leader()
		propose(t, p, putOrigin())
		names := placeMany(t, p, "a", 20)
		if err := p.Node.SnapshotNow(testContext(t)); err != nil {
			t.Fatal(err)
		}
		names = append(names, placeMany(t, p, "b", 20)...)
		before := p.State()
		p.Kill()
		p.TuneNext(corrupt)
		p.Start() // the log still has everything
		c.ElectFreshest()
		if got := known(p, names...); got != len(names) {
			t.Errorf("knows %d of %d", got, len(names))
		}
		if after := p.State(); after != before {
			t.Errorf("state = %s; want %s", after, before)
		}
	})
}

func TestOlderSnapshotAndTheLogReplaceTheLatest(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const every = 20
		c := start(t, clustertest.Config{Voters: 1, Tune: func(_ *clustertest.Peer, c *node.Config) {
			c.SnapshotEntries = every
		}})
		p := c.Leader()
		propose(t, p, putOrigin())
		var names []string
		for i := range 4 * every {
			names = append(names, placeMany(t, p, fmt.Sprintf("s%d", i), 1)...)
			if i%every == 0 {
				if err := p.Node.SnapshotNow(testContext(t)); err != nil {
					t.Fatal(err)
				}
			}
		}
		before := p.State()
		p.Kill()
		p.TuneNext(func(c *node.Config) { corruptNewest(c, 1) })
		p.Start()
		c.ElectFreshest()
		if after := p.State(); after != before {
			t.Errorf("state = %s, %d of %d placements; want %s", after, known(p, names...), len(names), before)
		}
	})
}

func TestPeersFileReplacesTheMembersOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, clustertest.Config{Voters: 3})
		propose(t, c.Leader(), putOrigin())
		names := placeMany(t, c.Leader(), "before", 50)
		c.RequireSame()
		for _, p := range c.Peers() {
			p.Kill()
		}
		survivor := c.Peer(2)
		help, err := os.ReadFile(filepath.Join(survivor.Dir(), "peers.info"))
		if err != nil || !strings.Contains(string(help), "peers.json") {
			t.Errorf("peers.info = %q, %v; want the way to recover", help, err)
		}
		file := filepath.Join(survivor.Dir(), "peers.json")
		if err := os.WriteFile(file, fmt.Appendf(nil, `[{"id": %q, "address": %q}]`, survivor.ID, survivor.ID), 0o600); err != nil {
			t.Fatal(err)
		}
		survivor.Start()
		c.ElectFreshest()
		if s := survivor.Node.Servers(); len(s) != 1 || s[0].ID != survivor.ID || !s[0].Voter {
			t.Errorf("members = %v; want only %s", s, survivor.ID)
		}
		if got := known(survivor, names...); got != len(names) {
			t.Errorf("knows %d of %d", got, len(names))
		}
		propose(t, survivor, place("after", survivor.ID))
		if _, err := os.Stat(file); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("peers.json is still there: %v", err)
		}
		survivor.Stop()
		survivor.Start() // must not apply the file again
		c.ElectFreshest()
		if known(survivor, "after") != 1 {
			t.Error("the second start lost what came after the recovery")
		}
	})
}

func TestPeersFileWorksWithAnUnreadableSnapshot(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, clustertest.Config{Voters: 3})
		propose(t, c.Leader(), putOrigin())
		names := placeMany(t, c.Leader(), "before", 50)
		c.RequireSame()
		survivor := c.Peer(2)
		if err := survivor.Node.SnapshotNow(testContext(t)); err != nil {
			t.Fatal(err)
		}
		for _, p := range c.Peers() {
			p.Kill()
		}
		file := filepath.Join(survivor.Dir(), "peers.json")
		if err := os.WriteFile(file, fmt.Appendf(nil, `[{"id": %q, "address": %q}]`, survivor.ID, survivor.ID), 0o600); err != nil {
			t.Fatal(err)
		}
		survivor.TuneNext(corrupt)
		survivor.Start()
		c.ElectFreshest()
		if got := known(survivor, names...); got != len(names) {
			t.Errorf("knows %d of %d", got, len(names))
		}
	})
}

func TestDamagedPeersFileFailsTheStart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, clustertest.Config{Voters: 1})
		p := c.Peer(0)
		p.Stop()
		file := filepath.Join(p.Dir(), "peers.json")
		for _, damaged := range []string{"", "[", `[]`, `[{"id": "", "address": "x"}]`} {
			if err := os.WriteFile(file, []byte(damaged), 0o600); err != nil {
				t.Fatal(err)
			}
			if err := p.TryStart(); err == nil || !strings.Contains(err.Error(), file) {
				t.Errorf("start with peers.json %q = %v; want an error naming the file", damaged, err)
				p.Stop()
			}
		}
		if err := os.Remove(file); err != nil {
			t.Fatal(err)
		}
		p.Start()
		c.ElectFreshest()
	})
}
