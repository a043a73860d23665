package peer

import (
	"cmp"
	"log/slog"
	"net/netip"
	"slices"

	"srsx/cluster/membership/gossip"
	"srsx/cluster/node"
	"srsx/cluster/transport/port"
	"srsx/cluster/transport/rpc"
	"srsx/fsm"
)

// roster is what this peer knows about the others, from gossip and from the Raft configuration, and how it reaches
// them. All parts use it. The port and the node need it before they are open, so Open fills it as it goes.
type roster struct {
	id     string // of this peer
	config Config
	log    *slog.Logger
	port   *port.Port
	calls  *rpc.Exchange
	gossip *gossip.Gossip
	node   *node.Node
	opened chan struct{} // closed when node is set
}

// Known returns the holder of each name that gossip knows, ordered by name, without calling them.
// A name passes to a replacement when the former holder has left.
func (r *roster) Known() []gossip.Member {
	rank := func(m gossip.Member) int {
		return slices.Index([]bool{m.ID == r.id, r.isServer(m.ID), m.State == gossip.Failed, m.State == gossip.Alive, true}, true)
	}
	members := r.gossip.Members()
	slices.SortStableFunc(members, func(a, b gossip.Member) int {
		if a.Name != b.Name {
			return cmp.Compare(a.Name, b.Name)
		}
		return cmp.Compare(rank(a), rank(b))
	})
	return slices.CompactFunc(members, func(a, b gossip.Member) bool { return a.Name == b.Name })
}

// Alive returns the other live peers according to gossip.
func (r *roster) Alive() []gossip.Member {
	return slices.DeleteFunc(r.gossip.Members(), func(m gossip.Member) bool { return m.ID == r.id || m.State != gossip.Alive })
}

// NameOf returns the name of the member with an id, or "".
func (r *roster) NameOf(id string) string {
	m, _ := r.gossip.Member(id)
	return m.Name
}

func (r *roster) isAlive(id string) bool {
	m, _ := r.gossip.Member(id)
	return m.State == gossip.Alive
}

// lookUp finds a peer by name or id, in gossip or else in the Raft configuration.
func (r *roster) lookUp(name string) (gossip.Member, error) {
	for _, m := range r.Known() {
		if m.Name == name {
			return m, nil
		}
	}
	if m, ok := r.gossip.Member(name); ok {
		return m, nil
	}
	if r.isServer(name) {
		return gossip.Member{ID: name}, nil
	}
	return gossip.Member{}, node.ErrUnknownMember
}

// find is lookUp for a peer other than this one.
func (r *roster) find(name string) (gossip.Member, error) {
	m, err := r.lookUp(name)
	if err == nil && m.ID == r.id {
		err = ErrSelf
	}
	return m, err
}

// inCluster reports whether this peer has a Raft configuration.
func (r *roster) inCluster() bool { return len(r.node.Servers()) > 0 }

// isServer reports whether id is in this peer's Raft configuration.
func (r *roster) isServer(id string) bool {
	return slices.ContainsFunc(r.node.Servers(), func(s node.Server) bool { return s.ID == id })
}

// isVoter is isServer for a server that votes.
func (r *roster) isVoter(id string) bool {
	return slices.ContainsFunc(r.node.Servers(), func(s node.Server) bool { return s.ID == id && s.Voter })
}

// resolve returns a peer's cluster address from gossip, or else from the Raft configuration.
func (r *roster) resolve(id string) string {
	if m, ok := r.gossip.Member(id); ok {
		return m.ClusterAddr
	}
	select {
	case <-r.opened:
	default:
		return ""
	}
	for _, s := range r.node.Servers() {
		if s.ID == id {
			return s.Addr
		}
	}
	return ""
}

// awaitsName reports whether m must stay out of Raft because its name still has another holder.
func (r *roster) awaitsName(m gossip.Member, members []gossip.Member) bool {
	taken := slices.ContainsFunc(members, func(o gossip.Member) bool {
		if o.Name != m.Name || o.ID == m.ID {
			return false
		}
		cameFirst := o.State != gossip.Left && m.Cluster == ""
		return cameFirst || r.isServer(o.ID)
	})
	return taken && !r.isServer(m.ID)
}

// clusterID returns the UUID in the state, or "" before initCluster.
func (r *roster) clusterID() string {
	var c fsm.Cluster
	r.node.View(func(s *fsm.State) { c, _ = s.Cluster() })
	return c.ID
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
