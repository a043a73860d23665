package node_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"srsx/cluster/node"
	"srsx/test/kit/clustertest"
	"srsx/test/kit/waittest"
)

func TestBarrierShowsEarlierCommits(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, clustertest.Config{Voters: 3, Replicas: 1})
		propose(t, c.Leader(), putOrigin())
		var running sync.WaitGroup
		for i, writer := range c.Peers() {
			reader := c.Peers()[(i+1)%len(c.Peers())]
			running.Go(func() {
				for n := range 30 {
					name := fmt.Sprintf("%s-%d", writer.ID, n)
					if _, err := writer.Node.Propose(t.Context(), place(name, writer.ID)); err != nil {
						t.Errorf("Propose at %s: %v", writer.ID, err)
						return
					}
					if err := reader.Node.Barrier(t.Context()); err != nil {
						t.Errorf("Barrier at %s: %v", reader.ID, err)
						return
					}
					if known(reader, name) != 1 {
						t.Errorf("%s does not know %s after a barrier", reader.ID, name)
					}
				}
			})
		}
		running.Wait()
	})
}

// depose makes the other voters elect a leader before the old leader's lease expires.
func depose(t *testing.T, c *clustertest.Cluster, side ...*clustertest.Peer) (old, successor *clustertest.Peer) {
	t.Helper()
	old = c.WaitLeader()
	isolated := append([]*clustertest.Peer{old}, side...)
	var voters []*clustertest.Peer
	for _, p := range c.Followers() {
		for _, s := range p.Node.Servers() {
			if s.ID == p.ID && s.Voter {
				voters = append(voters, p)
			}
		}
	}
	c.Partition(isolated...)
	for _, p := range voters {
		c.Reset(p, old)
	}
	waittest.Eventually(t, "another peer leads", func() bool {
		successor = c.Leader()
		return successor != old && successor != nil
	})
	return old, successor
}

func TestDeposedLeaderServesNoStaleRead(t *testing.T) {
	for replicas := range 3 {
		t.Run(fmt.Sprintf("with %d replicas on its side", replicas), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := start(t, clustertest.Config{
					Voters: 3, Replicas: replicas,
					// Lengthen the old leader's lease.
					Tune: func(_ *clustertest.Peer, c *node.Config) { c.Multiplier = 10 },
				})
				propose(t, c.Leader(), putOrigin())
				c.RequireSame()
				var side []*clustertest.Peer
				for i := range replicas {
					side = append(side, c.Peer(3+i))
				}
				old, successor := depose(t, c, side...)
				propose(t, successor, place("new", successor.ID))
				// The old leader may not have noticed the election yet.
				ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
				defer cancel()
				for _, p := range append(side, old) {
					if err := p.Node.Barrier(ctx); err == nil && known(p, "new") == 0 {
						t.Errorf("Barrier at %s succeeded with a stale state", p.ID)
					}
				}
				c.Heal()
				c.WaitLeader()
				c.RequireSame()
			})
		})
	}
}

func TestVotersOfALaterTermRefuseToConfirm(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, clustertest.Config{Voters: 3, Tune: longTimeouts})
		propose(t, c.Leader(), putOrigin())
		c.RequireSame()
		old := c.Leader()
		followers := c.Followers()
		c.Mute(old)
		for _, p := range followers {
			c.Reset(p, old)
		}
		var successor *clustertest.Peer
		waittest.Eventually(t, "another peer leads", func() bool {
			successor = c.Leader()
			return successor != nil && successor != old
		})
		propose(t, successor, place("new", successor.ID))
		// The voters answer the old leader, whose lease has not run out.
		ctx, cancel := contextFor(t, 200*time.Millisecond)
		defer cancel()
		if err := old.Node.Barrier(ctx); err == nil && known(old, "new") == 0 {
			t.Error("Barrier at a deposed leader succeeded with a stale state")
		}
		c.Heal()
		c.WaitLeader()
		c.RequireSame()
	})
}

func TestAskReachesTheLeaderWithItsFreshState(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, clustertest.Config{Voters: 3, Replicas: 1, Tune: func(p *clustertest.Peer, c *node.Config) {
			c.Answer = func(_ context.Context, from string, question []byte) ([]byte, error) {
				if string(question) == "bad" {
					return nil, errors.New("bad question")
				}
				return fmt.Appendf(nil, "%s to %s: %d", p.ID, from, known(p, string(question))), nil
			}
		}})
		propose(t, c.Leader(), putOrigin())
		for range 2 {
			leader := c.WaitLeader()
			for _, p := range c.Peers() {
				name := "asked-by-" + p.ID
				propose(t, p, place(name, p.ID))
				answer, err := p.Node.Ask(testContext(t), []byte(name))
				if want := leader.ID + " to " + p.ID + ": 1"; err != nil || string(answer) != want {
					t.Errorf("Ask at %s = %q, %v; want %q", p.ID, answer, err, want)
				}
				if _, err := p.Node.Ask(testContext(t), []byte("bad")); err == nil || err.Error() != "bad question" {
					t.Errorf("Ask at %s = %v; want the answer's own error", p.ID, err)
				}
			}
			if err := leader.Node.TransferLeadership(testContext(t), ""); err != nil {
				t.Fatal(err)
			}
			waittest.Eventually(t, "another peer leads", func() bool { l := c.Leader(); return l != nil && l != leader })
		}
	})
}

func TestAskWaitsForALeader(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		times := make(map[string]int)
		c := start(t, clustertest.Config{Voters: 3, Tune: func(_ *clustertest.Peer, c *node.Config) {
			c.Answer = func(_ context.Context, _ string, question []byte) ([]byte, error) {
				mu.Lock()
				defer mu.Unlock()
				times[string(question)]++
				return question, nil
			}
		}})
		asker := c.Followers()[0]
		leader := c.Leader()
		leader.Kill()
		if answer, err := asker.Node.Ask(testContext(t), []byte("question")); err != nil || string(answer) != "question" {
			t.Errorf("Ask without a leader = %q, %v; want the answer of the next leader", answer, err)
		}
		mu.Lock()
		defer mu.Unlock()
		if times["question"] != 1 {
			t.Errorf("the question was answered %d times; want once", times["question"])
		}
	})
}

func TestLostLeaderLeavesAnUnknownOutcome(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		asked := make(chan struct{})
		c := start(t, clustertest.Config{Voters: 3, Tune: func(_ *clustertest.Peer, c *node.Config) {
			c.Answer = func(ctx context.Context, _ string, _ []byte) ([]byte, error) {
				close(asked)
				<-ctx.Done()
				return nil, ctx.Err()
			}
		}})
		asker := c.Followers()[0]
		leader := c.Leader()
		result := make(chan error, 1)
		go func() {
			_, err := asker.Node.Ask(t.Context(), nil)
			result <- err
		}()
		<-asked
		leader.Kill()
		select {
		case err := <-result:
			if !errors.Is(err, node.ErrUnknownOutcome) {
				t.Errorf("Ask = %v; want ErrUnknownOutcome", err)
			}
		case <-time.After(waittest.Timeout):
			t.Error("Ask does not notice that the leader is gone")
		}
	})
}

func TestAwaitEndsWithItsContextAndTheNode(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, clustertest.Config{Voters: 1})
		p := c.Leader()
		propose(t, p, putOrigin())
		applied := p.Node.Status().Applied
		if err := p.Node.Await(testContext(t), applied); err != nil {
			t.Errorf("Await of an applied index = %v", err)
		}
		ctx, cancel := context.WithCancelCause(t.Context())
		gone := errors.New("caller is gone")
		cancel(gone)
		if err := p.Node.Await(ctx, applied+100); !errors.Is(err, gone) {
			t.Errorf("Await = %v; want the cause of its context", err)
		}
		closed := make(chan error, 1)
		local := p.Node
		go func() { closed <- local.Await(context.WithoutCancel(ctx), applied+100) }()
		p.Stop()
		if err := <-closed; !errors.Is(err, node.ErrClosed) {
			t.Errorf("Await over a close = %v; want ErrClosed", err)
		}
	})
}

// slowFSM delays each batch of entries.
type slowFSM struct{ raft.BatchingFSM }

func (f slowFSM) ApplyBatch(entries []*raft.Log) []any {
	time.Sleep(100 * time.Millisecond)
	return f.BatchingFSM.ApplyBatch(entries)
}

func TestAnswerIsNeverOlderThanTheAskersState(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, clustertest.Config{Voters: 3, Tune: func(p *clustertest.Peer, c *node.Config) {
			if p.ID != "peer-0" {
				return
			}
			c.Answer = func(context.Context, string, []byte) ([]byte, error) { return fmt.Append(nil, known(p, "new")), nil }
			c.Start = func(
				settings *raft.Config, m raft.FSM, logs raft.LogStore, stable raft.StableStore, snapshots raft.SnapshotStore, tr raft.Transport,
			) (node.Consensus, error) {
				batching, _ := m.(raft.BatchingFSM)
				return raft.NewRaft(settings, slowFSM{batching}, logs, stable, snapshots, tr)
			}
		}})
		leader := c.Leader().Node
		follower := c.Followers()[0]
		go func() { _, _ = leader.Propose(t.Context(), putOrigin(), place("new", "peer")) }()
		waittest.Eventually(t, "the follower applies the entry", func() bool { return known(follower, "new") == 1 })
		if answer, err := follower.Node.Ask(t.Context(), nil); err != nil || string(answer) != "1" {
			t.Errorf("Ask = %q, %v; want the leader to know the placement", answer, err)
		}
	})
}
