package quorum

import (
	"time"

	"github.com/hashicorp/raft"
)

// maxTrailing is how many entries a healthy server may lag.
const maxTrailing = 1000

// Contact is a server's reply to the leader's poll.
type Contact struct {
	Answered  bool
	Term      uint64
	LastIndex uint64
}

// Tracker measures how long each server has been healthy or absent. Each leader starts with the
// zero value, so only absence that it observed itself counts. It is not safe for concurrent use.
type Tracker struct {
	last   time.Time // of the previous observation, as are the fields below
	quorum bool
	health map[raft.ServerID]Health
}

// Observation is what a leader sees at one moment.
type Observation struct {
	Now      time.Time
	Quorum   bool // a majority has just confirmed the leader
	Config   raft.Configuration
	Peers    []Peer
	Contacts map[raft.ServerID]Contact
	Term     uint64 // of the leader
	Last     uint64 // index of its log
}

// Observe records an observation and returns each server's health, which must not be modified.
func (t *Tracker) Observe(o Observation) map[raft.ServerID]Health {
	elapsed := o.Now.Sub(t.last)
	health := make(map[raft.ServerID]Health)
	alive := make(map[raft.ServerID]bool, len(o.Peers))
	for _, p := range o.Peers {
		alive[p.ID] = p.Alive
	}
	for _, s := range o.Config.Servers {
		before := t.health[s.ID]
		c := o.Contacts[s.ID]
		h := Health{Healthy: c.Answered && c.Term == o.Term && c.LastIndex+maxTrailing >= o.Last}
		if h.Healthy && before.Healthy {
			h.Stable = before.Stable + elapsed
		}
		if !c.Answered && !alive[s.ID] {
			h.Absent = before.Absent
			if t.quorum && o.Quorum {
				h.Absent += min(elapsed, maxGap)
			}
		}
		health[s.ID] = h
	}
	t.last = o.Now
	t.quorum = o.Quorum
	t.health = health
	return health
}
