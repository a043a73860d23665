package assign_test

import (
	"testing"
	"time"

	"srsx/proxy/channel/assign"
)

// fleet is a cluster with one channel, whose peers die and start.
type fleet struct {
	*cluster

	t       *testing.T
	started int64 // processes
}

func newFleet(t *testing.T, peers int) *fleet {
	t.Helper()

	f := &fleet{cluster: newCluster(), t: t}
	for n := range peers {
		f.start(string(rune('a' + n)))
	}
	f.run(time.Second)

	return f
}

func (f *fleet) start(peer string) *assign.Report {
	f.started++
	r := f.offer(peer, assign.Offer{}, "show")
	r.Process = f.started

	return r
}

// silence stops the reports of the channel's peer, until another has the channel.
func (f *fleet) silence() *assign.Report {
	r := f.reports[f.current["show"].Peer]
	delete(f.reports, r.Peer)
	f.run(1500 * time.Millisecond)

	return r
}

// requirePause returns when the pause is over.
func (f *fleet) requirePause(want time.Duration) {
	f.t.Helper()

	began := f.now
	for f.current["show"].Deaths.Paused && f.now.Sub(began) < time.Hour {
		f.run(step)
	}
	if got := f.now.Sub(began); (got - want).Abs() > time.Second {
		f.t.Fatalf("the channel pauses for %s; want %s: %+v", got, want, f.current["show"])
	}
}

func TestPausesGrowWhileAChannelKillsPeers(t *testing.T) {
	f := newFleet(t, 3)
	for _, pause := range []time.Duration{0, 10 * time.Second, 45 * time.Second, 10 * time.Minute} {
		f.start(f.silence().Peer)
		f.elect()
		f.requirePause(pause)
		f.run(time.Second)
	}

	f.run(time.Minute)
	f.silence()
	f.requirePause(0)
}

func TestPauseKeepsTheMajority(t *testing.T) {
	for peers, pause := range map[int]time.Duration{5: 10 * time.Minute, 7: 10 * time.Second} {
		f := newFleet(t, peers)
		f.silence()
		f.silence()
		f.requirePause(pause)
	}
}

func TestQuickRestartsCountUnlessTheyArePlanned(t *testing.T) {
	f := newFleet(t, 1)
	for range 3 {
		f.start("a").Inherits = true
		f.run(time.Second)
	}
	for range 3 {
		f.reports["a"].Leaving = true
		f.run(time.Second)
		f.start("a")
		f.run(time.Second)
	}
	f.requirePause(0)

	for range 2 {
		f.start("a")
		f.run(2 * step)
	}
	f.requirePause(10 * time.Second)
}

func TestPeersThatWereOnlyCutOffMakeNoPause(t *testing.T) {
	f := newFleet(t, 5)
	first := f.silence()
	f.silence()

	f.reports[first.Peer] = first
	f.requirePause(0)
}

func TestPeersThatDieTogetherMakeNoPause(t *testing.T) {
	f := newFleet(t, 5)
	delete(f.reports, "a")
	f.run(4 * step)
	delete(f.reports, "b")

	changes := f.run(3 * time.Second)
	if len(changes) != 2 {
		t.Fatalf("changes: %+v; want a move to b, and one away from it", changes)
	}
	f.requirePause(0)
}

func TestHostThatKeepsFailingPausesNoChannel(t *testing.T) {
	c := threePeers(6, assign.Offer{})
	for process := range int64(5) {
		c.offer("a", assign.Offer{}, streams(6)...).Process = process + 1
		c.run(14 * time.Second)

		delete(c.reports, "a")
		for _, change := range c.run(8 * time.Second) {
			if change.Deaths.Paused {
				t.Fatalf("after %d deaths: %+v", process+1, change)
			}
		}
	}
}
