//go:build linux

package chaos

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"srsx/test/kit/netns"
)

// These faults drop only traffic between peers, so they must not cut any session.

// CutLeaderOff isolates the leader.
func CutLeaderOff() Nemesis {
	return network("partition: the leader alone", func(tb testing.TB, f *Fleet, leader int) {
		tb.Helper()
		f.markAway(leader)
		f.hosts[leader].Cut(tb, f.others(leader)...)
	})
}

// CutInTwo partitions the cluster with the leader in the minority.
func CutInTwo() Nemesis {
	return network("partition: two and three", func(tb testing.TB, f *Fleet, leader int) {
		tb.Helper()
		follower := (leader + 1) % fleetSize
		f.markAway(leader, follower)
		rest := f.others(leader, follower)
		f.hosts[leader].Cut(tb, rest...)
		f.hosts[follower].Cut(tb, rest...)
	})
}

// DropToLeader drops packets from other peers to the leader.
func DropToLeader() Nemesis {
	return network("one-way partition: the leader cannot receive", func(tb testing.TB, f *Fleet, leader int) {
		tb.Helper()
		f.markAway(leader)
		f.hosts[leader].DropIncoming(tb, f.others(leader)...)
	})
}

// DropFromLeader drops packets from the leader to other peers.
func DropFromLeader() Nemesis {
	return network("one-way partition: the leader cannot send", func(tb testing.TB, f *Fleet, leader int) {
		tb.Helper()
		f.markAway(leader)
		for _, host := range f.others(leader) {
			host.DropIncoming(tb, f.hosts[leader])
		}
	})
}

// Bridge partitions the cluster into two halves and one peer that reaches both.
func Bridge() Nemesis {
	return network("bridge partition", func(tb testing.TB, f *Fleet, leader int) {
		tb.Helper()
		side := func(n int) *netns.Host { return f.hosts[(leader+n)%fleetSize] }
		side(0).Cut(tb, side(2), side(3))
		side(1).Cut(tb, side(2), side(3))
	})
}

// ResetFollower resets one voter's connections to the leader, as if the leader had died. This must
// not depose the leader.
func ResetFollower() Nemesis {
	return Nemesis{Name: "resets between a follower and the leader", Inject: func(tb testing.TB, f *Fleet) func() {
		tb.Helper()
		voters := f.voters(tb)
		leader := voters[0]
		barred := voters[1]
		third := voters[2]
		f.hosts[barred].Reset(tb, f.hosts[leader])
		return func() {
			var now string
			f.expect(waitTimeout, "a third voter knows a leader", func() bool { now = f.leaderBy(third); return now != "" })
			if now != f.peer(leader).Node {
				f.violated("%s was deposed by a firewall: %q leads", f.peer(leader).Node, now)
			}
			f.heal(tb)
		}
	}}
}

// PacketLoss drops a percentage of the packets between peers.
func PacketLoss(percent int) Nemesis {
	return network(fmt.Sprintf("%d %% loss between peers", percent), func(tb testing.TB, f *Fleet, _ int) {
		tb.Helper()
		for i, host := range f.hosts {
			host.LoseFrom(tb, percent, f.others(i)...)
		}
	})
}

// Delay adds latency to and from the leader.
func Delay() Nemesis {
	return Nemesis{Name: "100 ms delay around the leader", Inject: func(tb testing.TB, f *Fleet) func() {
		tb.Helper()
		return f.hosts[f.leader(tb)].Delay(tb, 50*time.Millisecond)
	}}
}

// network returns a nemesis that ends by removing all firewall rules.
func network(name string, raise func(tb testing.TB, f *Fleet, leader int)) Nemesis {
	return Nemesis{Name: name, Inject: func(tb testing.TB, f *Fleet) func() {
		tb.Helper()
		raise(tb, f, f.leader(tb))
		return func() { f.heal(tb) }
	}}
}

// heal lets all hosts reach each other again.
func (f *Fleet) heal(tb testing.TB) {
	tb.Helper()
	for i, host := range f.hosts {
		host.Heal(tb)
		f.markPresent(i)
	}
}

// others returns the hosts of all peers except the given ones.
func (f *Fleet) others(but ...int) []*netns.Host {
	var others []*netns.Host
	for i, host := range f.hosts {
		if !slices.Contains(but, i) {
			others = append(others, host)
		}
	}
	return others
}
