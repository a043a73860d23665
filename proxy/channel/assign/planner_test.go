package assign_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"srsx/proxy/channel/assign"
)

const step = 50 * time.Millisecond

// cluster drives a planner with peers that report at every step, and commits its changes.
type cluster struct {
	planner *assign.Planner
	now     time.Time
	reports map[string]*assign.Report // of the peers that are heard
	current map[string]assign.Assignment
	changes []assign.Change
}

func newCluster() *cluster {
	c := &cluster{now: time.Unix(1e9, 0), reports: make(map[string]*assign.Report), current: make(map[string]assign.Assignment)}
	c.elect()
	return c
}

func (c *cluster) elect() { c.planner = assign.NewPlanner(assign.DefaultTiming(1), c.now) }

// offer starts a peer, or changes its channels.
func (c *cluster) offer(peer string, offer assign.Offer, streams ...string) *assign.Report {
	r := &assign.Report{Peer: peer, Name: peer, Next: step, Offers: make(map[string]assign.Offer), Digest: fmt.Sprint(offer, streams)}
	for _, stream := range streams {
		r.Offers[stream] = offer
	}
	c.reports[peer] = r
	return r
}

// run returns the changes within a time.
func (c *cluster) run(d time.Duration) []assign.Change {
	c.changes = nil
	for end := c.now.Add(d); c.now.Before(end); {
		c.now = c.now.Add(step)
		for _, r := range c.reports {
			c.planner.Hear(*r, c.now)
		}
		for _, change := range c.planner.Plan(c.current, len(c.reports), c.now) {
			c.changes = append(c.changes, change)
			c.current[change.Stream] = change.Assignment
			if change.Peer == "" {
				delete(c.current, change.Stream)
			}
		}
	}
	return c.changes
}

func (c *cluster) requireLoads(t *testing.T, want string) {
	t.Helper()
	loads := make(map[string]int)
	for _, a := range c.current {
		loads[a.Peer]++
	}
	if got := strings.TrimPrefix(fmt.Sprint(loads), "map"); got != want {
		t.Fatalf("channels by peer = %s; want %s", got, want)
	}
}

func streams(n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprint("show", i))
	}
	return names
}

func threePeers(channels int, offer assign.Offer) *cluster {
	c := newCluster()
	for _, peer := range []string{"a", "b", "c"} {
		c.offer(peer, offer, streams(channels)...)
	}
	c.run(step)
	return c
}

func TestChannelsSpreadAndStay(t *testing.T) {
	c := threePeers(7, assign.Offer{})
	c.requireLoads(t, "[a:3 b:2 c:2]")
	c.elect()
	if changes := c.run(time.Minute); len(changes) > 0 {
		t.Errorf("a new leader of a steady cluster changes %v", changes)
	}
}

func TestNewChannelsWaitForTheOffersOfSlowerPeers(t *testing.T) {
	c := newCluster()
	c.offer("a", assign.Offer{}, streams(4)...)
	c.offer("b", assign.Offer{})
	c.run(200 * time.Millisecond)
	c.offer("b", assign.Offer{}, streams(4)...)
	c.run(step)
	c.requireLoads(t, "[a:2 b:2]")
}

func TestOnlyPeersWithAChannelRunIt(t *testing.T) {
	c := newCluster()
	c.offer("a", assign.Offer{})
	c.offer("b", assign.Offer{}, streams(3)...)
	c.run(time.Minute)
	c.requireLoads(t, "[b:3]")

	delete(c.reports, "b")
	c.run(9 * time.Minute)
	c.requireLoads(t, "[b:3]")
	c.run(2 * time.Minute)
	c.requireLoads(t, "[]")
}

func TestSilentPeerLosesItsChannels(t *testing.T) {
	for _, wasLeader := range []bool{false, true} {
		c := threePeers(6, assign.Offer{})
		delete(c.reports, "a")
		if wasLeader {
			c.elect()
		}
		if changes := c.run(time.Second); len(changes) > 0 {
			t.Fatalf("after a second of silence: %v", changes)
		}
		for _, change := range c.run(500 * time.Millisecond) {
			if !change.Lost || change.From != "a" {
				t.Errorf("change = %+v; want one from the lost peer a", change)
			}
		}
		c.requireLoads(t, "[b:3 c:3]")
	}
}

func TestLeaderThatWasPausedBlamesNoPeer(t *testing.T) {
	c := threePeers(6, assign.Offer{})
	c.now = c.now.Add(5 * time.Second)
	c.planner.Hear(*c.reports["a"], c.now)
	if changes := c.planner.Plan(c.current, 3, c.now); len(changes) > 0 {
		t.Errorf("changes = %v", changes)
	}
}

func TestRestartingPeerKeepsItsChannels(t *testing.T) {
	c := threePeers(3, assign.Offer{})
	c.reports["a"].Next = 10 * time.Second
	c.run(step)
	delete(c.reports, "a")
	c.run(10 * time.Second)
	c.requireLoads(t, "[a:1 b:1 c:1]")
	c.run(2 * time.Second)
	c.requireLoads(t, "[b:2 c:1]")
}

func TestLeavingPeerHandsOverAtAPace(t *testing.T) {
	c := threePeers(180, assign.Offer{HasOutputs: true})
	c.reports["a"].Leaving = true
	first := c.run(step)
	if len(first) != 1 || first[0].From != "a" || first[0].Lost {
		t.Fatalf("first changes = %+v; want one handed over by a", first)
	}
	c.run(10 * time.Second)
	c.requireLoads(t, "[b:90 c:90]")

	c.reports["b"].Leaving = true
	c.reports["c"].Leaving = true
	if changes := c.run(time.Second); len(changes) > 0 {
		t.Errorf("while all peers stop: %v", changes)
	}
}

func TestNewPeerGetsOnlyChannelsWithoutOutputs(t *testing.T) {
	for offer, want := range map[*assign.Offer]string{{}: "[a:2 b:2 c:2 d:2]", {HasOutputs: true}: "[a:3 b:3 c:2]"} {
		c := threePeers(8, *offer)
		c.run(time.Minute)
		c.offer("d", *offer, streams(8)...)
		if changes := c.run(9 * time.Second); len(changes) > 0 {
			t.Errorf("a peer that has just started gets %v", changes)
		}
		c.run(time.Minute)
		c.requireLoads(t, want)
	}
}

func TestLatePeerLosesNoChannelForBalance(t *testing.T) {
	c := threePeers(6, assign.Offer{})
	c.offer("d", assign.Offer{}, streams(6)...)
	timing := assign.DefaultTiming(1)
	c.run(timing.Steady - timing.Silence/2)
	for _, peer := range []string{"a", "b", "c"} {
		delete(c.reports, peer)
	}
	if changes := c.run(timing.Silence); len(changes) > 0 {
		t.Errorf("changes = %v; want none before the peers count as lost", changes)
	}
}

func TestReserveRunsChannelsOnlyWithoutAnotherPeer(t *testing.T) {
	c := newCluster()
	c.offer("a", assign.Offer{}, streams(3)...).Reserve = true
	b := c.offer("b", assign.Offer{}, streams(3)...)
	c.run(time.Minute)
	c.requireLoads(t, "[b:3]")
	delete(c.reports, "b")
	c.run(2 * time.Second)
	c.requireLoads(t, "[a:3]")
	c.reports["b"] = b
	c.run(time.Minute)
	c.requireLoads(t, "[b:3]")
}

func TestRemovedChannelsAreDeletedWithoutAMove(t *testing.T) {
	c := threePeers(3, assign.Offer{})
	c.run(time.Minute)
	c.offer("a", assign.Offer{})
	changes := c.run(200 * time.Millisecond)
	c.offer("b", assign.Offer{})
	c.offer("c", assign.Offer{})
	for _, change := range append(changes, c.run(time.Second)...) {
		if change.Peer != "" {
			t.Errorf("change = %+v", change)
		}
	}
	c.requireLoads(t, "[]")
}

func TestAssignmentFollowsOnDemand(t *testing.T) {
	c := threePeers(1, assign.Offer{})
	c.offer("a", assign.Offer{OnDemand: true}, "show0")
	c.run(step)
	if a := c.current["show0"]; a.Peer != "a" || !a.OnDemand {
		t.Errorf("assignment = %+v", a)
	}
}

func TestLoopAcrossFilesGetsNoPeer(t *testing.T) {
	c := newCluster()
	c.offer("a", assign.Offer{Reads: []string{"two"}}, "one")
	c.run(time.Second)
	c.offer("b", assign.Offer{Reads: []string{"cam", "one"}}, "two")
	c.run(time.Second)
	assigned := slices.Collect(maps.Keys(c.current))
	loop := c.planner.Loops()["two"]
	if !slices.Equal(assigned, []string{"one"}) || !slices.Equal(loop, []string{"two", "one", "two"}) {
		t.Errorf("assigned %v with the loop %v", assigned, loop)
	}
}

func TestOffersAreAskedForOnce(t *testing.T) {
	c := newCluster()
	full := *c.offer("a", assign.Offer{}, "show")
	short := full
	short.Offers = nil
	heard := []bool{c.planner.Hear(short, c.now), c.planner.Hear(full, c.now), c.planner.Hear(short, c.now)}
	if !slices.Equal(heard, []bool{false, true, true}) || len(c.planner.Plan(nil, 1, c.now)) != 1 {
		t.Errorf("heard = %v, or the offers were lost", heard)
	}
}

func TestChannelsThatAreRemovedWhileAPeerDiesAreDeleted(t *testing.T) {
	c := threePeers(3, assign.Offer{})
	c.run(time.Minute)

	delete(c.reports, "c")
	c.offer("a", assign.Offer{})
	c.offer("b", assign.Offer{})
	c.run(2 * time.Second)

	c.requireLoads(t, "[]")
}

func TestEarlierRemovalDoesNotDeleteTheChannelOfALostPeer(t *testing.T) {
	c := threePeers(1, assign.Offer{})
	c.offer("a", assign.Offer{})
	c.offer("b", assign.Offer{})
	c.run(time.Minute)

	delete(c.reports, "c")
	if changes := c.run(time.Minute); len(changes) > 0 || len(c.current) != 1 {
		t.Errorf("changes = %+v, assignments = %+v; want the channel to wait for c", changes, c.current)
	}
}

// cameras returns three peers with 99 channels on demand. Some of those at a run.
func cameras(watched int) *cluster {
	c := threePeers(99, assign.Offer{OnDemand: true})
	for _, r := range c.reports {
		r.Running = []string{}
	}

	a := c.reports["a"]
	for _, stream := range slices.Sorted(maps.Keys(c.current)) {
		if c.current[stream].Peer == "a" && len(a.Running) < watched {
			a.Running = append(a.Running, stream)
		}
	}

	return c
}

func TestIdleChannelsLeaveAtOnceWithoutAHandOver(t *testing.T) {
	c := cameras(2)
	c.reports["a"].Leaving = true

	for _, change := range c.run(4 * step) {
		if runs := slices.Contains(c.reports["a"].Running, change.Stream); runs != (change.From == "a") {
			t.Errorf("change = %+v, and the channel runs: %t", change, runs)
		}
	}
	c.requireLoads(t, "[b:49 c:50]")
}

func TestIdleChannelsAreNoLoad(t *testing.T) {
	c := cameras(2)
	changes := c.run(11 * time.Second)

	if len(changes) == 0 || changes[0].Stream != c.reports["a"].Running[0] {
		t.Errorf("one peer runs both watched channels, and the changes are %v", changes)
	}
	c.requireLoads(t, "[a:33 b:33 c:33]")
}

func TestChannelsCountAsRunningUntilTheirPeerListsThem(t *testing.T) {
	c := threePeers(9, assign.Offer{OnDemand: true})
	c.reports["a"].Leaving = true

	if changes := c.run(step); len(changes) != 1 || changes[0].From != "a" {
		t.Errorf("changes = %v; want one hand-over", changes)
	}
}
