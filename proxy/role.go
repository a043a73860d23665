package proxy

// PeerRole is the value of -role: how a peer gets the streams of its viewers.
type PeerRole string

// The texts are part of the settings, the API and the cluster protocol.
const (
	RoleProxy PeerRole = "proxy" // relays each client to an origin
	RoleEdge  PeerRole = "edge"  // pulls each stream once, from other peers
	RoleBoth  PeerRole = "both"  // pulls each stream once, from its origin
)

// IsEdge reports whether the peer is only an edge, so that it offers no streams to the cluster's other edges.
func (r PeerRole) IsEdge() bool { return r == RoleEdge }

// Pulls reports whether the viewers of a stream share one connection to its source.
func (r PeerRole) Pulls() bool { return r == RoleEdge || r == RoleBoth }
