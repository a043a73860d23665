package simulation

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"srsx/cluster/node"
	"srsx/fsm"
	"srsx/lb"
	peergroup "srsx/lb/group"
	"srsx/lb/replicated"
	"srsx/test/kit/waittest"
)

const (
	fleetVoters  = 5
	fleetRegions = 10
)

// fleet is a large cluster on the fake clock. Unlike a [world], it runs hashicorp/raft, below the real
// node and balancer. It has no gossip, router or media, and its disks take no time.
type fleet struct {
	t     *testing.T
	net   *fleetNetwork
	peers []*fleetPeer // the voters first
	dead  sync.Map     // has the ids of origins that answer no probe
}

type fleetPeer struct {
	*fleetHost

	logs     *countingLog
	node     *node.Node
	balancer *replicated.Balancer
	stop     func()
}

// countingLog counts the bytes of the entries that a peer stores.
type countingLog struct {
	*raft.InmemCommitTrackingStore

	stored atomic.Int64
}

func (l *countingLog) StoreLogs(entries []*raft.Log) error {
	for _, entry := range entries {
		l.stored.Add(int64(raftEntrySize + len(entry.Data)))
	}
	return l.InmemCommitTrackingStore.StoreLogs(entries)
}

// startFleet starts peers that take turns among ten regions. It founds a cluster of the voters, and
// waits for a leader.
// roundTrip is the time between two regions; within one it is a millisecond.
func startFleet(t *testing.T, peers int, roundTrip time.Duration, multiplier int) *fleet {
	t.Helper()
	f := &fleet{t: t, net: &fleetNetwork{hosts: make(map[string]*fleetHost), delay: func(from, to *fleetHost) time.Duration {
		if from.region == to.region {
			return time.Millisecond / 2
		}
		return roundTrip / 2
	}}}
	var servers []node.Server
	for i := range peers {
		id := fmt.Sprintf("00000000-0000-4000-8000-%012d", i) // as long as a real one
		f.peers = append(f.peers, &fleetPeer{fleetHost: f.net.add(id, i%fleetRegions)})
		if i < fleetVoters {
			servers = append(servers, node.Server{ID: id, Addr: id, Voter: true})
		}
	}
	t.Cleanup(func() { time.Sleep(time.Minute) }) // some of raft's goroutines exit after a backoff
	for _, p := range f.peers {
		f.start(p, multiplier)
	}
	t.Cleanup(func() { f.each(func(_ int, p *fleetPeer) { p.stop() }) })
	if err := f.peers[0].node.Bootstrap(t.Context(), servers); err != nil {
		t.Fatal(err)
	}
	f.leader()
	return f
}

func (f *fleet) start(p *fleetPeer, multiplier int) {
	f.t.Helper()
	g := peergroup.New(p.id, p.id)
	b := replicated.New(replicated.Config{
		Holder: fsm.Holder{Peer: p.id, Epoch: 1}, TTL: time.Hour, Probe: f.probe, Group: g,
	})
	logs := &countingLog{InmemCommitTrackingStore: raft.NewInmemCommitTrackingStore()}
	opened, err := node.Open(f.t.Context(), node.Config{
		ID: p.id, Logs: logs, Stable: logs, Snapshots: raft.NewInmemSnapshotStore(), Transport: p.fleetHost, RPC: p.fleetHost, Processes: p.fleetHost,
		Observer: b, Answer: g.AnswerAsLeader, Poll: g.AnswerAsVoter, OnLeadership: func(l node.Leadership) { b.SetLeader(l.Established) },
		Multiplier: multiplier, Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		f.t.Fatal(err)
	}
	g.Connect(peergroup.Backend{AskLeader: opened.Ask, AskVoters: opened.Majority})
	var running sync.WaitGroup
	running.Go(func() { b.Run(p.life, opened) })
	p.logs = logs
	p.node = opened
	p.balancer = b
	p.stop = sync.OnceFunc(func() {
		p.die()
		if err := opened.Close(); err != nil {
			f.t.Errorf("close %s: %v", p.id, err)
		}
		running.Wait()
	})
}

func (f *fleet) probe(_ context.Context, o lb.Origin) error {
	if _, isDead := f.dead.Load(o.ID); isDead {
		return errRefused
	}

	return nil
}

// each calls do for all peers at once.
func (f *fleet) each(do func(i int, p *fleetPeer)) {
	var calls sync.WaitGroup
	for i, p := range f.peers {
		calls.Go(func() { do(i, p) })
	}
	calls.Wait()
}

func (f *fleet) leader() *fleetPeer {
	f.t.Helper()
	i := -1
	waittest.Eventually(f.t, "a peer leads", func() bool {
		i = slices.IndexFunc(f.peers, func(p *fleetPeer) bool { return p.life.Err() == nil && p.balancer.Leads() })
		return i >= 0
	})
	return f.peers[i]
}

// register adds origins, each with one heartbeat.
func (f *fleet) register(origins int) {
	f.t.Helper()
	leader := f.leader()
	var calls sync.WaitGroup
	for i := range origins {
		calls.Go(func() {
			id := fmt.Sprintf("origin-%04d", i)
			err := leader.balancer.Register(f.t.Context(), lb.Registration{Load: &lb.Load{CPUPercent: 50}, Origin: lb.Origin{
				ID: lb.OriginID(id), Incarnation: lb.Incarnation{Server: id, Service: "service", PID: "1"}, IP: "192.0.2.1", Weight: 100,
				Endpoints: lb.Endpoints{RTMP: []string{"192.0.2.1:1935"}},
			}})
			if err != nil {
				f.t.Errorf("register %s: %v", id, err)
			}
		})
	}
	calls.Wait()
}

func fleetStream(name string) lb.Stream {
	return lb.Stream{VHost: fsm.DefaultVHost, App: "live", Name: name}
}

// publish places a new stream at a peer and returns how long that took.
func (f *fleet) publish(at *fleetPeer, name string) time.Duration {
	ctx, cancel := context.WithTimeout(f.t.Context(), 30*time.Second)
	defer cancel()
	began := time.Now()
	if _, err := at.balancer.Acquire(ctx, lb.Want{Stream: fleetStream(name), Protocol: lb.RTMP, Publish: true}); err != nil {
		f.t.Errorf("publish %s at %s: %v", name, at.id, err)
	}
	return time.Since(began)
}

// awaitKnown returns how long it takes until all running peers know the streams.
func (f *fleet) awaitKnown(names ...string) time.Duration {
	f.t.Helper()
	waiting := slices.Clone(f.peers)
	began := time.Now()
	waittest.Within(f.t, time.Minute, "all peers know the streams", func() bool {
		waiting = slices.DeleteFunc(waiting, func(p *fleetPeer) bool {
			return p.life.Err() != nil || !slices.ContainsFunc(names, func(name string) bool {
				_, _, known := p.balancer.Lookup(fleetStream(name))
				return !known
			})
		})
		return len(waiting) == 0
	})
	return time.Since(began)
}

// sentDuring returns what the leader and the busiest other peer send while run runs.
func (f *fleet) sentDuring(run func()) (leader, other traffic) {
	leads := f.leader()
	before := make([]traffic, len(f.peers))
	for i, p := range f.peers {
		before[i] = p.sent()
	}
	run()
	for i, p := range f.peers {
		sent := traffic{p.sent().messages - before[i].messages, p.sent().bytes - before[i].bytes}
		if p == leads {
			leader = sent
		} else {
			other = traffic{max(other.messages, sent.messages), max(other.bytes, sent.bytes)}
		}
	}
	return leader, other
}
