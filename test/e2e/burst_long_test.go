//go:build full && long

package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

// Beyond 16 members the leader writes several changes as one, so it may die before it has written some.
func TestManyPeersJoinAndLeaveWhileTheLeaderDies(t *testing.T) {
	t.Parallel()
	heavy(t)
	f := startFleet(t, 5)
	join := func(name string) *peertest.Peer {
		return peertest.Start(t, peertest.Options{
			Node: name, NotReady: true,
			Flags: []string{"-non-voter", peertest.Patient(), "-retry-join", f.peers[0].Gossip + "," + f.peers[1].Gossip},
		})
	}
	early := join("early")
	early.AwaitReady(t)
	leader := f.peers[f.leader(t, 0)]
	peers := append(slices.DeleteFunc(slices.Clone(f.peers), func(p *peertest.Peer) bool { return p == leader }), early)
	for i := range 24 {
		peers = append(peers, join(fmt.Sprint("new", i)))
		if i == 17 {
			waittest.Within(t, time.Minute, "the cluster is large", func() bool { return raftPeers(t, leader) > 20 })
			leader.Kill()
		}
	}
	for _, p := range peers {
		p.AwaitReady(t)
	}
	awaitRaftPeers(t, peers, len(peers)+1)

	staying := peers[:len(peers)-10]
	leaving := peers[len(peers)-10:]
	var commands []*peertest.Process
	for _, p := range leaving {
		commands = append(commands, p.StartCLI(t, "leave"))
	}
	for _, c := range commands {
		if code := c.Code(t, time.Minute); code != 0 {
			t.Errorf("leave ended with %d: %s", code, c.Output())
		}
	}
	awaitRaftPeers(t, staying, len(staying)+1)
	register(t, &fleet{peers: staying}, "o")
	awaitPublishing(t, startEncoders(t, live(early.RTMP), "s", 1))
	requireNoLoss(t, startViewers(t, live(staying[len(staying)-1].RTMP), "s", 1), 25)
}

// raftPeers counts the members in a peer's Raft configuration.
func raftPeers(t *testing.T, p *peertest.Peer) int {
	t.Helper()
	return strings.Count(string(get(t, "http://"+p.System+"/api/v1/raft/peers")), `"voter"`)
}

func awaitRaftPeers(t *testing.T, peers []*peertest.Peer, want int) {
	t.Helper()
	for _, p := range peers {
		waittest.Within(t, time.Minute, fmt.Sprint(p.Node, " lists ", want), func() bool { return raftPeers(t, p) == want })
	}
}
