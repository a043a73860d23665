package node_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"srsx/cluster/node"
	"srsx/test/kit/clustertest"
	"srsx/test/kit/waittest"
)

// witnesses holds each peer's answer and records the questions.
type witnesses struct {
	mu  sync.Mutex
	yes map[string]bool
	got map[string][]string // questions, each with its asker
}

func (w *witnesses) tune(p *clustertest.Peer, c *node.Config) {
	id := p.ID
	c.Poll = func(_ context.Context, from string, question []byte) bool {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.got[id] = append(w.got[id], string(question)+" from "+from)
		return w.yes[id]
	}
}

func (w *witnesses) say(yes ...*clustertest.Peer) {
	w.mu.Lock()
	defer w.mu.Unlock()
	clear(w.yes)
	for _, p := range yes {
		w.yes[p.ID] = true
	}
}

func TestMajorityIsThatOfTheVoters(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := &witnesses{yes: make(map[string]bool), got: make(map[string][]string)}
		c := start(t, clustertest.Config{Voters: 3, Replicas: 2, Tune: w.tune})
		voters := []*clustertest.Peer{c.Peer(0), c.Peer(1), c.Peer(2)}
		replicas := []*clustertest.Peer{c.Peer(3), c.Peer(4)}
		for _, p := range c.Peers() {
			waittest.Eventually(t, "the peer knows the members", func() bool { return len(p.Node.Servers()) == len(c.Peers()) })
		}
		ask := func(p *clustertest.Peer) error { return p.Node.Majority(testContext(t), []byte("well?")) }
		for _, asker := range []*clustertest.Peer{voters[0], voters[1], replicas[0]} {
			w.say(voters[0], voters[2])
			if err := ask(asker); err != nil {
				t.Errorf("Majority by %s with two of three = %v; want nil", asker.ID, err)
			}
			w.say(voters[1], replicas[0], replicas[1])
			if err := ask(asker); !errors.Is(err, node.ErrNoMajority) {
				t.Errorf("Majority by %s with one voter and two replicas = %v; want ErrNoMajority", asker.ID, err)
			}
		}
		w.say(voters[1:]...) // so that both have to be asked
		if err := ask(voters[0]); err != nil {
			t.Errorf("Majority = %v; want nil", err)
		}
		w.mu.Lock()
		if got, want := w.got[voters[1].ID], "well? from "+voters[0].ID; !slices.Contains(got, want) {
			t.Errorf("a voter was asked %q; want %q among it", got, want)
		}
		w.mu.Unlock()
		c.Partition(voters[0])
		ctx, cancel := contextFor(t, 200*time.Millisecond)
		defer cancel()
		if err := voters[0].Node.Majority(ctx, nil); !errors.Is(err, node.ErrNoMajority) {
			t.Errorf("Majority by a peer cut off = %v; want ErrNoMajority", err)
		}
		if err := ask(voters[1]); err != nil {
			t.Errorf("Majority of the rest = %v; want nil", err)
		}
	})
}

func TestPeerWithoutPollHandlerSaysNo(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, clustertest.Config{Voters: 1})
		if err := c.Leader().Node.Majority(testContext(t), nil); !errors.Is(err, node.ErrNoMajority) {
			t.Errorf("Majority = %v; want ErrNoMajority", err)
		}
	})
}
