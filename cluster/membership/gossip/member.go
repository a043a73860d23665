package gossip

import (
	"net/netip"
	"time"
)

// State is a member's status, as `srsx members` shows it.
type State string

// States of a [Member].
const (
	Alive  State = "alive"
	Failed State = "failed" // unreachable but still a member: it may return at any address
	Left   State = "left"   // by [Gossip.Leave] or [Gossip.ForceLeave]
)

func (s State) String() string { return string(s) }

// Member is a snapshot of one peer as this peer sees it.
type Member struct {
	Meta
	Gossip netip.AddrPort `json:"gossip"` // last known address
	State  State          `json:"state"`
	Since  time.Time      `json:"since"` // local time of the last change of State
}
