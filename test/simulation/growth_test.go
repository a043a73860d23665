package simulation

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"srsx/lb"
	"srsx/test/kit/waittest"
)

var (
	fleetPeers   = flag.Int("peers", 120, "size of the cluster of TestLeaderOfALargeFleet")
	fleetFigures = flag.String("figures", "", "file that receives the figures of TestLeaderOfALargeFleet, as JSON")
)

// The leader replicates to the other voters and the first level of the tree. Each of them gets ten
// heartbeats and up to two commit indexes a second, and two messages for an entry.
const directFollowers = fleetVoters - 1 + 16

// figures are the rows of a table: what was measured, and the result.
type figures [][2]string

func (f *figures) add(what, format string, args ...any) {
	*f = append(*f, [2]string{what, fmt.Sprintf(format, args...)})
}

// A fleet in ten regions, with as many origins as peers. What the leader sends must not be a product
// of the peers with the entries or the origins. Package bench runs this test with larger fleets.
func TestLeaderOfALargeFleet(t *testing.T) {
	t.Parallel()
	var measured figures
	synctest.Test(t, func(t *testing.T) {
		const multiplier = 1
		f := startFleet(t, *fleetPeers, 100*time.Millisecond, multiplier)
		f.measureJoining(&measured)
		f.register(len(f.peers))
		time.Sleep(4 * time.Second) // the tree forms
		f.measureRest(&measured)
		f.measurePlacing(&measured)
		f.measurePulling(&measured)
		f.measureRemoval(&measured)
		f.measureLoss(&measured)
	})
	for _, row := range measured {
		t.Logf("%s: %s", row[0], row[1])
	}
	if *fleetFigures != "" {
		text, _ := json.Marshal(measured) // strings always encode
		if err := os.WriteFile(*fleetFigures, text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func (f *fleet) requireAtMost(what string, got, limit int64) {
	f.t.Helper()
	if got > limit {
		f.t.Errorf("%s = %d; want at most %d", what, got, limit)
	}
}

// restingLeader bounds the messages of an idle leader in a second. Each peer gets two replies: to its
// report, and to the renewal of its suspension.
func (f *fleet) restingLeader() int64 { return int64(12*directFollowers + 2*len(f.peers)) }

// measureJoining adds the replicas one by one, as package quorum does.
func (f *fleet) measureJoining(measured *figures) {
	began := time.Now()
	first := f.peers[fleetVoters]
	leader, _ := f.sentDuring(func() {
		for _, p := range f.peers[fleetVoters:] {
			if err := f.leader().node.Raft().AddNonvoter(raft.ServerID(p.id), raft.ServerAddress(p.id), 0, time.Second).Error(); err != nil {
				f.t.Fatal(err)
			}
		}
		f.awaitMembers()
	})
	took := time.Since(began)
	stored := first.logs.stored.Load()
	const what = "all but five peers join at once"
	measured.add(what+", until every peer lists all", "%.0f s", took.Seconds())
	measured.add(what+", the leader sends; the first replica stores", "%d MB; %d KB", leader.bytes/1e6, stored/1000)
	const memberSize = 105 // bytes in a list of members, with a share for the other entries
	var lists int64
	for members := fleetVoters; members <= len(f.peers); members++ {
		lists += int64(raftEntrySize + members*memberSize)
	}
	f.requireAtMost("bytes that a replica stores while the others join, one list for each", stored, lists)
}

func (f *fleet) awaitMembers() {
	waittest.Within(f.t, time.Minute, "all peers list all members", func() bool {
		return !slices.ContainsFunc(f.peers, func(p *fleetPeer) bool { return len(p.node.Servers()) != len(f.peers) })
	})
}

// measurePulling opens and closes a pull of one stream at every replica, as edges do.
func (f *fleet) measurePulling(measured *figures) {
	f.publish(f.leader(), "watched")
	f.awaitKnown("watched")
	time.Sleep(time.Second)
	before := f.leader().node.Status().Last
	f.each(func(_ int, p *fleetPeer) {
		lease, err := p.balancer.Acquire(f.t.Context(), lb.Want{Stream: fleetStream("watched"), Protocol: lb.RTMP, Indirect: true})
		if err != nil {
			f.t.Errorf("pull at %s: %v", p.id, err)
		}
		time.Sleep(time.Second)
		p.balancer.Release(lease)
		time.Sleep(time.Second)
	})
	written := int64(f.leader().node.Status().Last - before)
	measured.add("every peer starts and ends a pull, as an edge", "%d log entries", written)
	f.requireAtMost("entries for the pulls", written, 0)
}

func (f *fleet) measureRest(measured *figures) {
	const seconds = 3
	leader, other := f.sentDuring(func() { time.Sleep(seconds * time.Second) })
	measured.add("at rest, the leader sends a second", "%d messages, %d KB", leader.messages/seconds, leader.bytes/seconds/1000)
	measured.add("at rest, the busiest other peer", "%d messages", other.messages/seconds)
	f.requireAtMost("messages a second of the idle leader", leader.messages/seconds, f.restingLeader())
	f.requireAtMost("bytes a second of the idle leader", leader.bytes/seconds, 12*directFollowers*raftHeaderSize+20*int64(len(f.peers)))
}

// measurePlacing publishes streams at a steady rate, at peers of all levels of the tree.
func (f *fleet) measurePlacing(measured *figures) {
	const seconds, perSecond = 2, 100
	names := make([]string, seconds*perSecond)
	took := make([]time.Duration, seconds*perSecond)
	var spread time.Duration
	began := time.Now()
	leader, other := f.sentDuring(func() {
		var publishing sync.WaitGroup
		for i := range names {
			names[i] = fmt.Sprintf("stream-%09d", i)
			publishing.Go(func() { took[i] = f.publish(f.peers[i*len(f.peers)/len(names)], names[i]) })
			time.Sleep(time.Second / perSecond)
		}
		publishing.Wait()
		f.awaitKnown(names...)
	})
	during := time.Since(began).Seconds()
	f.publish(f.leader(), "alone")
	spread = f.awaitKnown("alone")
	slices.Sort(took)
	what := fmt.Sprintf("%d new streams a second", perSecond)
	measured.add(what+", the leader sends a second", "%.0f messages, %.0f KB", float64(leader.messages)/during, float64(leader.bytes)/during/1000)
	measured.add(what+", the busiest other peer", "%.0f messages, %.0f KB", float64(other.messages)/during, float64(other.bytes)/during/1000)
	measured.add(what+", until placed: median; longest", "%d ms; %d ms", took[len(took)/2].Milliseconds(), took[len(took)-1].Milliseconds())
	measured.add("from a commit until every peer knows it", "%d ms", spread.Milliseconds())
	const placementSize = 200 // bytes, with its share of the headers
	resting := int64(during * float64(12*directFollowers*raftHeaderSize+20*len(f.peers)))
	f.requireAtMost("bytes that the leader sends for a placement", (leader.bytes-resting)/int64(len(names)), directFollowers*placementSize)
}

// measureRemoval changes the membership. The entry lists all members.
func (f *fleet) measureRemoval(measured *figures) {
	last := f.peers[len(f.peers)-1]
	f.peers = f.peers[:len(f.peers)-1]
	defer last.stop()
	leader, _ := f.sentDuring(func() {
		if err := f.leader().node.Raft().RemoveServer(raft.ServerID(last.id), 0, time.Second).Error(); err != nil {
			f.t.Fatal(err)
		}
		f.awaitMembers()
	})
	measured.add("one peer leaves, the leader sends", "%d KB", leader.bytes/1000)
}

func (f *fleet) measureLoss(measured *figures) {
	lost := f.leader()
	deepest := f.peers[len(f.peers)-1]
	var stopping sync.WaitGroup
	defer stopping.Wait()
	lost.die()
	stopping.Go(lost.stop)
	measured.add("leader killed, until a new stream is placed", "%d ms", f.publish(deepest, "after").Milliseconds())
	f.awaitKnown("after")
	time.Sleep(3 * time.Second)
	leader, _ := f.sentDuring(func() { time.Sleep(time.Second) })
	measured.add("3 s later, the next leader sends a second", "%d messages", leader.messages)
	const toTheLost = 20 // retries
	f.requireAtMost("messages a second of the next leader", leader.messages, f.restingLeader()+toTheLost)
}
