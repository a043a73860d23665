package peertest

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"srsx/test/kit/waittest"
)

// Patient is the flag for [waittest.RaftMultiplier].
func Patient() string { return fmt.Sprint("-raft-multiplier=", waittest.RaftMultiplier) }

// ClusterKey is the variable that lets peers join from hosts that no seed names.
const ClusterKey = "PROXY_ENCRYPT=AQIDBAUGBwgJCgsMDQ4PEBESExQVFhcYGRobHB0eHyA="

// Cluster is what the peers of one cluster have in common. The zero value is a Raft cluster that expects three.
type Cluster struct {
	Flags, Env []string            // a peer's own come later, and so they win
	Config     string              // for each peer that has none
	Redis      string              // host:port; empty: Raft
	Seeds      string              // for -retry-join; empty: the peers of Found
	Launch     func(Options) *Peer // nil: [Start]
}

// Found starts the first peers, named peer1, peer2 and so on by default. It waits until all are ready and know
// each other. Afterwards c.Flags begins with the flags that lead to this cluster.
func (c *Cluster) Found(tb testing.TB, options []Options) []*Peer {
	tb.Helper()
	const maxFounders = 5 // six that expect three can found two clusters (ADR 0010)

	options = slices.Clone(options)
	var seeds []string
	for i := range options {
		o := &options[i]
		o.Node = cmp.Or(o.Node, fmt.Sprint("peer", i+1))
		o.Ports = o.ports(tb)
		o.NotReady = c.Redis == ""
		seeds = append(seeds, o.Ports.Gossip)
	}

	backend := []string{"-bootstrap-expect", "3", "-retry-join", cmp.Or(c.Seeds, strings.Join(seeds, ","))}
	if c.Redis != "" {
		backend = []string{"-lb", "redis", "-redis-url", "redis://" + c.Redis}
	}
	c.Flags = slices.Concat(backend, c.Flags)

	var peers []*Peer
	for i, o := range options {
		if i < maxFounders {
			peers = append(peers, c.Start(tb, o))
		} else {
			peers = append(peers, c.Join(tb, o))
		}
	}

	for _, p := range peers {
		p.AwaitReady(tb)
	}
	AwaitMembers(tb, peers, len(peers))

	return peers
}

// Start runs one peer with the cluster's settings.
func (c *Cluster) Start(tb testing.TB, o Options) *Peer {
	tb.Helper()

	o.Flags = slices.Concat(c.Flags, o.Flags)
	o.Env = slices.Concat(c.Env, o.Env)
	o.Config = cmp.Or(o.Config, c.Config)

	if c.Launch != nil {
		return c.Launch(o)
	}

	return Start(tb, o)
}

// Join is Start for a peer that founds no cluster.
func (c *Cluster) Join(tb testing.TB, o Options) *Peer {
	tb.Helper()

	o.Flags = append([]string{"-bootstrap-expect", "0"}, o.Flags...)

	return c.Start(tb, o)
}

// AwaitMembers waits until the view of each peer [IsWhole].
func AwaitMembers(tb testing.TB, peers []*Peer, n int) {
	tb.Helper()

	for _, p := range peers {
		waittest.Within(tb, time.Minute, p.Node+" sees the whole cluster", func() bool {
			members, err := p.Members(tb.Context())
			if err != nil {
				tb.Fatal(err)
			}

			return IsWhole(members, n)
		})
	}
}

// AwaitLeader waits until a peer follows a living one of the candidates, and returns its index. Tests ask for
// the leader only in this way, because a cluster has none during an election.
func (p *Peer) AwaitLeader(tb testing.TB, candidates []*Peer) int {
	tb.Helper()

	leader := -1
	waittest.Within(tb, time.Minute, p.Node+" knows a leader", func() bool {
		members, err := p.Members(tb.Context())
		if err != nil {
			tb.Fatal(err)
		}

		leader = slices.IndexFunc(candidates, func(c *Peer) bool { return members[c.Node].Leader && members[c.Node].State == "alive" })

		return leader >= 0
	})

	return leader
}

// IsWhole reports whether n members are alive and have a role, and one leads.
func IsWhole(members map[string]MemberState, n int) bool {
	var leaders, seated int
	for _, m := range members {
		if m.Leader {
			leaders++
		}
		if m.State == "alive" && m.Role != "none" {
			seated++
		}
	}

	return seated == n && leaders == 1
}
