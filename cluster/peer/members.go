package peer

import (
	"cmp"
	"context"
	"encoding/json"
	"net/netip"
	"slices"
	"sync"
	"time"

	"srsx/cluster/membership/gossip"
	"srsx/cluster/node"
	"srsx/cluster/transport/port"
)

// Vitals are the statistics that a peer reports on request.
type Vitals struct {
	Streams  int  // placements in its copy of the state
	Sessions int  // local media sessions
	Insecure bool // it has logged security warnings
}

// Member is one peer as this one sees it.
type Member struct {
	gossip.Member

	Vitals // zero when it did not answer
}

const vitalsTimeout = 500 * time.Millisecond

// Members returns all peers, this one included, ordered by name.
func (p *Peer) Members(ctx context.Context) []Member {
	ctx, cancel := context.WithTimeout(ctx, vitalsTimeout)
	defer cancel()
	known := p.Known()
	members := make([]Member, len(known))
	var asking sync.WaitGroup
	for i, m := range known {
		members[i].Member = m
		switch {
		case m.ID == p.id:
			members[i].Vitals = p.config.Vitals()
		case m.State == gossip.Alive:
			asking.Go(func() {
				answer, err := p.calls.Call(ctx, port.Target{ID: m.ID}, kindVitals, nil)
				if err == nil {
					_ = json.Unmarshal(answer, &members[i].Vitals) // best effort across versions
				}
			})
		}
	}
	asking.Wait()
	return members
}

// Known returns the holder of each name that gossip knows, ordered by name, without calling them.
// A name passes to a replacement when the former holder has left.
func (p *Peer) Known() []gossip.Member {
	rank := func(m gossip.Member) int {
		return slices.Index([]bool{m.ID == p.id, p.isServer(m.ID), m.State == gossip.Failed, m.State == gossip.Alive, true}, true)
	}
	members := p.gossip.Members()
	slices.SortStableFunc(members, func(a, b gossip.Member) int {
		if a.Name != b.Name {
			return cmp.Compare(a.Name, b.Name)
		}
		return cmp.Compare(rank(a), rank(b))
	})
	return slices.CompactFunc(members, func(a, b gossip.Member) bool { return a.Name == b.Name })
}

// Alive returns the other live peers according to gossip.
func (p *Peer) Alive() []gossip.Member {
	return slices.DeleteFunc(p.gossip.Members(), func(m gossip.Member) bool { return m.ID == p.id || m.State != gossip.Alive })
}

// NameOf returns the name of the member with an id, or "".
func (p *Peer) NameOf(id string) string {
	m, _ := p.gossip.Member(id)
	return m.Name
}

func (p *Peer) isAlive(id string) bool {
	m, _ := p.gossip.Member(id)
	return m.State == gossip.Alive
}

// lookUp finds a peer by name or id, in gossip or else in the Raft configuration.
func (p *Peer) lookUp(name string) (gossip.Member, error) {
	for _, m := range p.Known() {
		if m.Name == name {
			return m, nil
		}
	}
	if m, ok := p.gossip.Member(name); ok {
		return m, nil
	}
	if p.isServer(name) {
		return gossip.Member{Meta: gossip.Meta{ID: name}}, nil
	}
	return gossip.Member{}, node.ErrUnknownMember
}

// find is lookUp for a peer other than this one.
func (p *Peer) find(name string) (gossip.Member, error) {
	m, err := p.lookUp(name)
	if err == nil && m.ID == p.id {
		err = ErrSelf
	}
	return m, err
}

// peersFile is where gossip keeps the members for the next start.
const peersFile = "peers"

// SavedAddrs returns the other members' addresses as saved by the previous run.
func SavedAddrs(dir *node.DataDir) (addrs []netip.Addr) {
	members, _ := gossip.ReadMembers(dir.Path(peersFile)) // gossip reports it when it opens
	for _, m := range members {
		if m.ID != dir.NodeID() && m.State != gossip.Left && m.Gossip.IsValid() {
			addrs = append(addrs, m.Gossip.Addr())
		}
	}
	return addrs
}
