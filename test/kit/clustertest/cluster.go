// Package clustertest runs clusters in one process, on an in-memory network and disks that a test
// can break. It works inside testing/synctest. There, a loop that generates load must sleep, and
// the test must sleep for a minute after the cluster stops, until raft's last goroutines exit.
package clustertest

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"srsx/cluster/node"
	"srsx/fsm"
	"srsx/test/kit/disktest"
	"srsx/test/kit/waittest"
)

// multiplier stretches raft's timeouts. On the real clock, a leader that shares few cores with many
// tests may not run for the length of the default lease.
const multiplier = 4

// Config configures a [Cluster].
type Config struct {
	Voters, Replicas int
	// Tune changes the configuration of a peer before each start.
	Tune func(p *Peer, c *node.Config)
}

// Cluster is a group of peers. Its methods fail the test on error.
type Cluster struct {
	t      testing.TB
	config Config
	dir    string
	net    *network
	peers  []*Peer
}

// Peer is one peer, running or stopped.
type Peer struct {
	ID   string
	Node *node.Node // nil while the peer is stopped

	cluster *Cluster
	host    *host
	disk    *Disk

	transport raft.Transport
	tune      func(*node.Config) // for the next start
}

// Start bootstraps a cluster and waits for a leader. The cluster stops at the end of the test.
func Start(t testing.TB, config Config) *Cluster {
	t.Helper()
	c := &Cluster{t: t, config: config, dir: disktest.MemoryDir(t), net: newNetwork()}
	t.Cleanup(c.close)
	var servers []node.Server
	for i := range config.Voters + config.Replicas {
		p := c.NewPeer()
		servers = append(servers, node.Server{ID: p.ID, Addr: p.ID, Voter: i < config.Voters})
	}
	if err := c.peers[0].Node.Bootstrap(t.Context(), servers); err != nil {
		t.Fatal(err)
	}
	c.WaitLeader()
	return c
}

// NewPeer starts a peer that is not yet a member.
func (c *Cluster) NewPeer() *Peer {
	c.t.Helper()
	p := &Peer{ID: fmt.Sprintf("peer-%d", len(c.peers)), cluster: c}
	c.peers = append(c.peers, p)
	p.Start()
	return p
}

// Start starts the peer on its existing disk.
func (p *Peer) Start() {
	p.cluster.t.Helper()
	if err := p.TryStart(); err != nil {
		p.cluster.t.Fatalf("start %s: %v", p.ID, err)
	}
}

// TuneNext changes the configuration for the next start only.
func (p *Peer) TuneNext(tune func(*node.Config)) { p.tune = tune }

// Disk returns the disk of a running peer.
func (p *Peer) Disk() *Disk { return p.disk }

// Dir returns the peer's data directory.
func (p *Peer) Dir() string { return filepath.Join(p.cluster.dir, p.ID) }

// TryStart is like Start but returns the error.
func (p *Peer) TryStart() error {
	time.Sleep(time.Millisecond) // snapshot names contain the time, so a fake clock must advance
	disk, err := openDisk(p.Dir())
	if err != nil {
		return err
	}
	p.disk = disk
	p.host = startHost(p.cluster.net, p.ID)
	transport := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: p.host, MaxPool: 3, Timeout: 2 * time.Second, MsgpackUseNewTimeFormat: true,
		Logger: hclog.NewNullLogger(),
	})
	p.transport = transport
	config := node.Config{
		ID: p.ID, RecoveryDir: p.Dir(), Logs: disk, Stable: disk, Snapshots: disk.Snapshots(),
		Transport: transport, RPC: p.host, Processes: p.host,
		Multiplier: multiplier, Stalled: disk.stalls, Fence: p.host.fence,
	}
	if p.cluster.config.Tune != nil {
		p.cluster.config.Tune(p, &config)
	}
	if p.tune != nil {
		p.tune(&config)
		p.tune = nil
	}
	p.Node, err = node.Open(context.Background(), config)
	if err != nil {
		p.host.kill()
		err = errors.Join(err, transport.Close(), disk.Close())
	}
	return err
}

// Kill stops the peer as kill -9 does: its connections close first.
func (p *Peer) Kill() {
	p.cluster.t.Helper()
	if p.Node == nil {
		return
	}
	p.host.kill()
	p.end(p.Node.Close())
}

// Stop stops the peer as SIGTERM does.
func (p *Peer) Stop() {
	p.cluster.t.Helper()
	err := p.Node.Shutdown(p.cluster.t.Context())
	p.host.kill()
	p.end(err)
}

func (p *Peer) end(err error) {
	p.cluster.t.Helper()
	p.Node = nil
	if errors.Is(err, node.ErrFenced) {
		err = nil
	}
	err = errors.Join(err, p.disk.Close())
	if err != nil {
		p.cluster.t.Errorf("end %s: %v", p.ID, err)
	}
}

func (c *Cluster) close() {
	if c.t.Failed() {
		for _, p := range c.Peers() {
			c.t.Logf("%+v", p.Node.Status())
		}
	}
	c.net.heal()
	for _, p := range c.peers {
		p.Kill()
	}
}

// Peers returns the running peers.
func (c *Cluster) Peers() []*Peer {
	return slices.DeleteFunc(slices.Clone(c.peers), func(p *Peer) bool { return p.Node == nil })
}

// Peer returns a peer by its number, from 0.
func (c *Cluster) Peer(i int) *Peer { return c.peers[i] }

// Leader returns the established leader with the highest term, or nil.
func (c *Cluster) Leader() *Peer {
	var leader *Peer
	latest := uint64(0)
	for _, p := range c.Peers() {
		if s := p.Node.Status(); s.Established && s.Term > latest {
			leader = p
			latest = s.Term
		}
	}
	return leader
}

// WaitLeader waits until the given peers, by default all running ones, agree on a leader.
func (c *Cluster) WaitLeader(among ...*Peer) *Peer {
	c.t.Helper()
	if len(among) == 0 {
		among = c.Peers()
	}
	var leader *Peer
	waittest.Eventually(c.t, "the peers agree on a leader", func() bool {
		leader = nil
		for _, p := range among {
			s := p.Node.Status()
			if s.Leader == p.ID && s.Established {
				leader = p
			}
		}
		for _, p := range among {
			if leader == nil || p.Node.Status().Leader != leader.ID {
				return false
			}
		}
		return true
	})
	return leader
}

// Elect makes a voter start an election now, and waits for a leader.
func (c *Cluster) Elect(p *Peer) {
	c.t.Helper()
	before := p.Node.Status().Term
	request := &raft.TimeoutNowRequest{ProtocolVersion: raft.ProtocolVersionMax}
	var sent time.Time
	waittest.Eventually(c.t, "the peers elect "+p.ID, func() bool {
		if time.Since(sent) > 10*time.Second { // raft may drop the request during another election
			sent = time.Now()
			err := p.transport.TimeoutNow(raft.ServerID(p.ID), raft.ServerAddress(p.ID), request, &raft.TimeoutNowResponse{})
			if err != nil {
				c.t.Fatalf("elect %s: %v", p.ID, err)
			}
		}
		return c.WaitLeader().Node.Status().Term > before
	})
}

// ElectFreshest elects the running voter with the longest log, without an election timeout.
func (c *Cluster) ElectFreshest() {
	c.t.Helper()
	var best *Peer
	for _, p := range c.Peers() {
		for _, s := range p.Node.Servers() {
			if s.ID != p.ID || !s.Voter {
				continue
			}
			if best == nil || p.Node.Status().Last > best.Node.Status().Last {
				best = p
			}
		}
	}
	if best == nil {
		c.t.Fatal("no voter runs")
	}
	c.Elect(best)
}

// Followers returns the running peers other than the leader.
func (c *Cluster) Followers() []*Peer {
	leader := c.WaitLeader()
	return slices.DeleteFunc(c.Peers(), func(p *Peer) bool { return p == leader })
}

// Partition cuts the network between the given peers and all others.
func (c *Cluster) Partition(side ...*Peer) {
	for _, a := range c.peers {
		for _, b := range c.peers {
			if slices.Contains(side, a) != slices.Contains(side, b) {
				c.Cut(a, b)
			}
		}
	}
}

// Cut holds back what one peer sends to another.
func (c *Cluster) Cut(from, to *Peer) {
	c.net.update(func() { c.net.cut[direction{from.ID, to.ID}] = true })
}

// Reset makes a firewall refuse connections from one peer to another, which then looks dead.
func (c *Cluster) Reset(from, to *Peer) {
	c.net.update(func() { c.net.reset[direction{from.ID, to.ID}] = true })
}

// Mute closes and refuses a peer's raft connections. RPCs still pass.
func (c *Cluster) Mute(p *Peer) { p.host.fence(true) }

// Narrow lowers the MTU at a peer, so that its heartbeats pass and large entries do not.
func (c *Cluster) Narrow(p *Peer) { c.net.update(func() { c.net.narrow = p.ID }) }

// Heal undoes all Partition, Cut, Reset, Narrow and Mute.
func (c *Cluster) Heal() {
	c.net.heal()
	for _, p := range c.Peers() {
		p.host.fence(p.Node.Status().Fenced)
	}
}

// RequireSame waits until all running peers have applied the same entry, and
// fails the test when their states differ at it.
func (c *Cluster) RequireSame() {
	c.t.Helper()
	waittest.Eventually(c.t, "the peers apply the same entries", func() bool {
		indexes := make(map[uint64]bool)
		states := make(map[string][]string)
		for _, p := range c.Peers() {
			p.Node.View(func(s *fsm.State) { indexes[s.Index()] = true })
		}
		if len(indexes) > 1 {
			return false // not worth hashing yet
		}
		for _, p := range c.Peers() {
			index, state := p.state()
			indexes[index] = true
			states[state] = append(states[state], p.ID)
		}
		if len(indexes) == 1 && len(states) > 1 {
			c.t.Fatalf("states differ: %v", states)
		}
		return len(states) == 1 && !indexes[0]
	})
}

// State returns the index and hash of the peer's state.
func (p *Peer) State() string {
	p.cluster.t.Helper()
	_, state := p.state()
	return state
}

func (p *Peer) state() (index uint64, state string) {
	p.cluster.t.Helper()
	h := fnv.New64a()
	index, err := p.Node.SaveSnapshot(h)
	if err != nil {
		p.cluster.t.Fatal(err)
	}
	return index, fmt.Sprintf("%d:%016x", index, h.Sum64())
}
