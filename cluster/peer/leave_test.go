package peer

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"srsx/cluster/membership/quorum"
	"srsx/cluster/node"
	"srsx/test/kit/waittest"
)

func requireNeeded(t *testing.T, what string, err error) {
	t.Helper()
	if needed := (*quorum.NeededError)(nil); !errors.As(err, &needed) || !strings.Contains(needed.Reason, "no majority") {
		t.Errorf("%s = %v; want a NeededError that says why", what, err)
	}
}

// A peer that leaves, follower or leader, is replaced by the replica and not added again.
func TestReplicaReplacesLeavingVoter(t *testing.T) {
	t.Parallel()
	peers := startCluster(t)
	leads, others := leader(t, peers...)
	d := start(t, "d", func(c *Config) { c.Join = []string{others[0].gossip.Addr().String()} })
	for _, p := range append(peers, d) {
		waittest.Eventually(t, "d is a replica, as "+p.config.Name+" knows", p.replicas("d"))
	}
	place(t, d, "one")
	stays := others[1].config.Name
	for _, step := range []struct {
		leaver *testPeer
		voters []string // afterwards
	}{
		{others[0], []string{leads.config.Name, stays, "d"}},
		{leads, []string{stays, "d"}},
	} {
		if err := step.leaver.Leave(t.Context()); err != nil {
			t.Fatalf("Leave of %s = %v", step.leaver.config.Name, err)
		}
		select {
		case <-step.leaver.Left():
		default:
			t.Errorf("%s has left, and Left is open", step.leaver.config.Name)
		}
		waittest.Eventually(t, step.leaver.config.Name+" is out and d votes", d.votes(step.voters...))
		if IsMemberDir(step.leaver.dir) {
			t.Errorf("%s has left, and its directory is still a member's", step.leaver.config.Name)
		}
		step.leaver.shutDown(t)
	}
	place(t, d, "two")
}

// In a large cluster, gossiping the leave takes longer than a removed peer remembers its leader.
func TestLeaveSucceedsAfterTheLeaderHasRemovedThePeer(t *testing.T) {
	t.Parallel()
	leads, _ := leader(t, startCluster(t)...)
	d := start(t, "d", func(c *Config) { c.Join = []string{leads.gossip.Addr().String()} })
	waittest.Eventually(t, "d is a replica", d.replicas("d"))
	if err := d.setLeaving(true); err != nil {
		t.Fatal(err)
	}
	waittest.Eventually(t, "d is out and knows no leader", func() bool { return !leads.isServer(d.id) && d.Status().Leader == "" })
	if err := d.Leave(t.Context()); err != nil {
		t.Errorf("Leave = %v", err)
	}
}

func TestPeerThatIsNeededStays(t *testing.T) {
	t.Parallel()
	leads, others := leader(t, startCluster(t)...)
	others[0].kill(t)
	for _, p := range []*testPeer{leads, others[1]} {
		requireNeeded(t, "Leave of "+p.config.Name, leadersAnswer(t, p.Leave))
		waittest.Eventually(t, "gossip has taken back that it leaves", func() bool { return !leavingAt(leads, p.id) })
	}

	for at, other := range map[*testPeer]*testPeer{leads: others[1], others[1]: leads} {
		forceLeave := func(ctx context.Context) error { return at.ForceLeave(ctx, other.config.Name) }
		requireNeeded(t, "ForceLeave of one that lives, at "+at.config.Name, leadersAnswer(t, forceLeave))
	}
	place(t, others[1], "s")
}

// leadersAnswer asks again if a command has met an election. With a bare majority, a few stalls can start one.
func leadersAnswer(t *testing.T, command func(context.Context) error) (err error) {
	t.Helper()

	waittest.Eventually(t, "a leader answers", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 2*waittest.Short) // Leave waits for a replacement until then
		defer cancel()

		err = command(ctx)

		return err == nil || errors.As(err, new(*quorum.NeededError))
	})

	return err
}

func leavingAt(p *testPeer, id string) bool {
	for _, m := range p.gossip.Members() {
		if m.ID == id {
			return m.Leaving
		}
	}
	return false
}

func TestForceLeaveWorksAtAnyPeer(t *testing.T) {
	t.Parallel()
	leads, others := leader(t, startCluster(t)...)
	follower := others[0]
	dead := others[1]
	requireIs(t, "ForceLeave of itself", follower.ForceLeave(t.Context(), follower.config.Name), ErrSelf)
	requireIs(t, "ForceLeave of an unknown peer", follower.ForceLeave(t.Context(), "unknown"), node.ErrUnknownMember)
	requireIs(t, "Remove of an unknown peer", leads.Remove(t.Context(), "unknown"), node.ErrUnknownMember)
	dead.kill(t)
	if err := follower.ForceLeave(t.Context(), dead.config.Name); err != nil {
		t.Fatalf("ForceLeave of a dead peer = %v", err)
	}
	for _, p := range []*testPeer{leads, follower} {
		waittest.Eventually(t, "the dead one is out", p.votes(leads.config.Name, follower.config.Name))
	}
	// One of two live voters can be removed, even the leader. It stays out while it runs.
	if err := follower.Remove(t.Context(), leads.id); err != nil {
		t.Fatalf("Remove of the leader = %v", err)
	}
	waittest.Eventually(t, "it knows that it is out", func() bool { return errors.Is(leads.Ready(), errRemoved) })
	requireIs(t, "Decisive of a removed peer", leads.Decisive(), errRemoved)
	place(t, follower, "s")
	waittest.Eventually(t, "one is left", follower.votes(follower.config.Name))
	if !follower.replicas()() {
		t.Errorf("servers = %v; want the one alone", follower.Servers())
	}
}

func TestLastMemberMayLeave(t *testing.T) {
	t.Parallel()
	p := start(t, "a", func(c *Config) { c.Expect = 1 })
	waittest.Eventually(t, "it votes", p.votes("a"))
	if err := p.Leave(t.Context()); err != nil {
		t.Errorf("Leave of the last member = %v", err)
	}
	select {
	case <-p.Left():
	default:
		t.Error("Left is open")
	}
}

func TestLeaveWithoutALeaderSaysWhatToDo(t *testing.T) {
	t.Parallel()
	leads, others := leader(t, startCluster(t)...)
	leads.kill(t)
	others[0].kill(t)
	waittest.Eventually(t, "there is no leader", func() bool { return others[1].Status().Leader == "" })
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	err := others[1].Leave(ctx)
	requireIs(t, "Leave", err, node.ErrNoLeader)
	if err == nil || !strings.Contains(err.Error(), "force-leave") {
		t.Errorf("Leave = %v; want what to do instead", err)
	}
	if leavingAt(others[1], others[1].id) {
		t.Error("it is still about to leave")
	}
}
