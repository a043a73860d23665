package quorum_test

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"srsx/cluster/membership/quorum"
	"srsx/test/kit/waittest"
)

// polls records what a reconciler asks for.
type polls struct {
	mu    sync.Mutex
	sizes []int // servers in each poll
}

func (p *polls) all() []int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.sizes)
}

// leadMany starts a group of "a" and many newcomers. The servers in silent never answer a poll.
func leadMany(t *testing.T, newcomers int, silent func(raft.ServerID) bool) (*group, *polls) {
	t.Helper()
	g := newGroup(t)
	asked := &polls{}
	g.start("a")
	for i := range newcomers {
		g.start(raft.ServerID(fmt.Sprintf("r%02d", i)))
	}
	waittest.Within(t, waitTimeout, "a leader", func() bool { return g.rafts["a"].State() == raft.Leader })
	k := quorum.NewReconciler(quorum.Config{
		Self: "a", Raft: g.rafts["a"], Await: g.await, Cluster: func() string { return ourCluster },
		Peers: g.all, Changed: g.changed, Log: slog.New(slog.DiscardHandler),
		Contacts: func(ctx context.Context, c raft.Configuration) map[raft.ServerID]quorum.Contact {
			asked.mu.Lock()
			asked.sizes = append(asked.sizes, len(c.Servers))
			asked.mu.Unlock()
			contacts := make(map[raft.ServerID]quorum.Contact)
			for id, contact := range g.contacts(ctx, c) {
				if slices.ContainsFunc(c.Servers, func(s raft.Server) bool { return s.ID == id }) && !silent(id) {
					contacts[id] = contact
				}
			}
			return contacts
		},
	})
	ctx, cancel := context.WithCancel(context.Background())
	var serving sync.WaitGroup
	serving.Go(func() { k.Run(ctx) })
	t.Cleanup(func() { cancel(); serving.Wait(); g.futures.Wait() })
	return g, asked
}

func (g *group) count() (servers, voters int) {
	for _, s := range g.rafts["a"].GetConfiguration().Configuration().Servers {
		servers++
		if s.Suffrage == raft.Voter {
			voters++
		}
	}
	return servers, voters
}

func TestPollsDoNotGrowWithTheCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const newcomers = 30
		g, asked := leadMany(t, newcomers, func(raft.ServerID) bool { return false })
		waittest.Within(t, waitTimeout, "all are members", func() bool { servers, _ := g.count(); return servers == 1+newcomers })
		if got := len(asked.all()); got > 4 {
			t.Errorf("%d newcomers took %d polls; want them to share one", newcomers, got)
		}
		waittest.Within(t, waitTimeout, "five vote", func() bool { _, voters := g.count(); return voters == 5 })
		time.Sleep(3 * time.Second)
		if got := slices.Max(asked.all()); got > 5+4 {
			t.Errorf("a poll asked %d servers; want the voters and four standbys", got)
		}
	})
}

func TestUnhealthyStandbysGiveUpTheirPlaces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, _ := leadMany(t, 10, func(id raft.ServerID) bool { return id != "a" && id < "r06" })
		waittest.Within(t, waitTimeout, "the four healthy replicas vote", func() bool { _, voters := g.count(); return voters == 5 })
	})
}
