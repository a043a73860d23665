package simulation

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"srsx/cluster/membership/quorum"
)

// deployment is a [fleet] that an orchestrator scales. Peers join with empty disks, and stop for good
// without leaving. Each leader runs the real reconciler, and gossip knows every change at once.
type deployment struct {
	*fleet

	mu      sync.Mutex
	started int // peers that gossip knows, from the first on; guarded by mu
}

func newDeployment(f *fleet) *deployment {
	d := &deployment{fleet: f, started: fleetVoters}
	var running sync.WaitGroup
	f.t.Cleanup(func() {
		f.each(func(_ int, p *fleetPeer) { p.stop() })
		running.Wait()
	})
	for _, p := range f.peers {
		running.Go(func() {
			for pause(p.life, time.Second) {
				if p.balancer.Leads() {
					d.reconcile(p)
				}
			}
		})
	}
	return d
}

// reconcile manages the membership until p stops leading.
func (d *deployment) reconcile(p *fleetPeer) {
	term, endTerm := context.WithCancel(p.life)
	go func() {
		defer endTerm()
		for pause(term, time.Second) && p.balancer.Leads() {
			continue
		}
	}()
	quorum.NewReconciler(quorum.Config{
		Self: raft.ServerID(p.id), Raft: p.node.Raft(), Await: p.node.AwaitFuture, Peers: d.gossip, Contacts: p.contacts,
		Cluster: func() string { return "cluster" },
		Log:     slog.New(slog.DiscardHandler),
	}).Run(term)
}

// contacts asks the servers for their positions in the log.
func (p *fleetPeer) contacts(ctx context.Context, c raft.Configuration) map[raft.ServerID]quorum.Contact {
	contacts := make(map[raft.ServerID]quorum.Contact)
	for _, s := range c.Servers {
		position, err := p.node.Position(ctx, string(s.ID))
		contacts[s.ID] = quorum.Contact{Answered: err == nil && position.Healthy, Term: position.Term, LastIndex: position.Last}
	}
	return contacts
}

func (d *deployment) known() []*fleetPeer {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.peers[:d.started])
}

func (d *deployment) gossip() (peers []quorum.Peer) {
	for _, p := range d.known() {
		peers = append(peers, quorum.Peer{
			ID: raft.ServerID(p.id), Name: p.id, Address: raft.ServerAddress(p.id), Alive: p.life.Err() == nil,
		})
	}
	return peers
}

func (d *deployment) running() []*fleetPeer {
	return slices.DeleteFunc(d.known(), func(p *fleetPeer) bool { return p.life.Err() != nil })
}

// voters returns the voters that run, and the number of all.
func (d *deployment) voters() (running []*fleetPeer, all int) {
	peers := d.running()
	for _, s := range d.leader().node.Servers() {
		if !s.Voter {
			continue
		}
		all++
		if i := slices.IndexFunc(peers, func(p *fleetPeer) bool { return p.id == s.ID }); i >= 0 {
			running = append(running, peers[i])
		}
	}
	return running, all
}

// scaleTo starts or stops peers. It stops any peer, the leader too, but never a majority of the voters at once.
func (d *deployment) scaleTo(r *rand.Rand, size int) {
	missing := size - len(d.running())
	d.mu.Lock()
	d.started += max(missing, 0)
	d.mu.Unlock()
	for deadline := time.Now().Add(10 * time.Minute); len(d.running()) > size; {
		if time.Now().After(deadline) {
			d.t.Fatalf("%d peers run, and none of them can stop; want %d", len(d.running()), size)
		}
		peers := d.running()
		p := peers[r.IntN(len(peers))]
		voters, all := d.voters()
		if !slices.Contains(voters, p) || len(voters)-1 > all/2 {
			p.stop()
		}
		time.Sleep(between(r, 0, 5*time.Second))
	}
}

// After each change of size, the voters must all run, and the cluster must survive the loss of one.
func TestClusterSurvivesAFailureAfterScaling(t *testing.T) {
	const spares, settle = 16, 90 * time.Second
	synctest.Test(t, func(t *testing.T) {
		r := rand.New(rand.NewPCG(*first, 0))
		d := newDeployment(startFleet(t, fleetVoters+spares, 2*time.Millisecond, 5))
		d.register(2)
		for round, size := range []int{3, 6 + r.IntN(3), 3, 4 + r.IntN(4), 3 + r.IntN(2)} {
			d.scaleTo(r, size)
			time.Sleep(settle)
			voters, all := d.voters()
			if len(voters) != all || all < 3 || all%2 == 0 {
				t.Fatalf("with %d peers, %d of %d voters run; want all of three or five", size, len(voters), all)
			}
			voters[r.IntN(all)].stop()
			for i, p := range d.running() {
				d.publish(p, fmt.Sprintf("round-%d-%d", round, i))
			}
			d.scaleTo(r, size) // the orchestrator replaces it
			time.Sleep(settle)
		}
	})
}
