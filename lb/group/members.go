package group

import (
	"net/netip"
	"slices"
	"sync"
	"time"

	"srsx/lb"
)

// MaxBroadcast is the largest number of peers at which a question about a stream or a viewer goes to all
// of them. In a larger group, the calls would grow with streams times peers.
const MaxBroadcast = 16

// SessionMemory is how long a peer may know something about a stream that it no longer holds: its session
// has just ended, or has yet to follow a move.
const SessionMemory = time.Minute

// State is what gossip or Redis says about a peer. The API shows these values, except Absent.
type State string

// The states of a member.
const (
	Alive  State = "alive"
	Failed State = "failed"
	Left   State = "left" // on purpose; it serves no clients
	// Absent is a member of which only the name is stored. It may still serve clients.
	Absent State = "absent"
)

// Member is one peer.
type Member struct {
	ID    string // node ID; may be empty unless it is alive
	Name  string
	State State
	Addr  netip.Addr // zero: unknown
}

// Self returns this peer.
func (g *Group) Self() Member { return g.self }

// Size returns the number of live peers, with this one.
func (g *Group) Size() int { return len(g.backend.Load().Live()) + 1 }

// Members returns all peers that may serve clients, with this one, whether it reaches them or not.
func (g *Group) Members() []Member {
	return slices.DeleteFunc(slices.Clone(g.backend.Load().Known()), func(m Member) bool { return m.State == Left })
}

// Names returns the sorted names of all peers that may serve clients, whether this one reaches them or not.
func (g *Group) Names() (names []string) {
	for _, m := range g.backend.Load().Known() {
		if m.State != Left {
			names = append(names, m.Name)
		}
	}
	slices.Sort(names)

	return slices.Compact(names)
}

// Addrs returns the known addresses of those peers, sorted.
func (g *Group) Addrs() (addrs []netip.Addr) {
	for _, m := range g.backend.Load().Known() {
		if m.State != Left && m.Addr.IsValid() {
			addrs = append(addrs, m.Addr)
		}
	}
	slices.SortFunc(addrs, netip.Addr.Compare)

	return slices.Compact(addrs)
}

// States returns the state of each peer that is not [Absent], by name.
func (g *Group) States() map[string]State {
	states := make(map[string]State)
	for _, m := range g.backend.Load().Known() {
		if m.State != Absent {
			states[m.Name] = m.State
		}
	}

	return states
}

// addrCache has the addresses of the other live peers.
type addrCache struct {
	mu    sync.Mutex
	addrs map[netip.Addr]bool // guarded by mu
	read  time.Time           // guarded by mu
}

// HasAddr reports whether another live peer has an address. It is cheap, and may be a second out of date.
func (g *Group) HasAddr(addr netip.Addr) bool {
	if g.IsSingle() || !addr.IsValid() {
		return false
	}

	c := &g.addrs
	c.mu.Lock()
	defer c.mu.Unlock()

	if time.Since(c.read) > time.Second {
		c.read = time.Now()
		c.addrs = make(map[netip.Addr]bool)
		for _, m := range g.Others().Members {
			c.addrs[m.Addr] = true
		}
	}

	return c.addrs[addr.Unmap()]
}

// Peers are the receivers of a call.
type Peers struct {
	Members []Member

	group *Group
}

// All returns the live peers, with this one.
func (g *Group) All() Peers { return g.Others().AndSelf() }

// Others returns the other live peers.
func (g *Group) Others() Peers { return g.Only(g.backend.Load().Live()...) }

// Only returns the given peers.
func (g *Group) Only(members ...Member) Peers { return Peers{members, g} }

// Holders returns at least those other live peers that have held one of the streams within some time.
// Without streams, it returns all others.
func (g *Group) Holders(within time.Duration, streams ...lb.Stream) Peers {
	others := g.Others()
	if len(streams) == 0 || len(others.Members) < MaxBroadcast {
		return others
	}

	ids, complete := g.backend.Load().Holders(within, streams...)
	if !complete {
		return others
	}

	holds := make(map[string]bool, len(ids))
	for _, id := range ids {
		holds[id] = true
	}
	others.Members = slices.DeleteFunc(others.Members, func(m Member) bool { return !holds[m.ID] })

	return others
}

// MissesHolder reports whether a member that is not alive may have held a stream within the last hour. No question
// goes to such a peer, but it may only be cut off, and still serve the stream.
func (g *Group) MissesHolder(stream lb.Stream) bool {
	live := g.Others().Members
	if len(g.Names()) <= len(live)+1 {
		return false
	}

	ids, complete := g.backend.Load().Holders(time.Hour, stream)

	return !complete || slices.ContainsFunc(ids, func(id string) bool {
		return !slices.ContainsFunc(live, func(m Member) bool { return m.ID == id })
	})
}

// AndSelf adds this peer to other peers.
func (p Peers) AndSelf() Peers {
	return p.group.Only(append(slices.Clip(p.Members), p.group.self)...)
}
