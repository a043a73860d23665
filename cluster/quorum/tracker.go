package quorum

import (
	"time"

	"github.com/hashicorp/raft"
)

const (
	// maxTrailing is how many entries a healthy server may lag.
	maxTrailing = 1000
	// maxGap caps the absence counted between observations, in case the leader was paused.
	maxGap = 10 * time.Second
)

// Contact is a server's reply to the leader's poll.
type Contact struct {
	Answered  bool
	Term      uint64
	LastIndex uint64
}

// Tracker counts how long each server has been working or absent, from when its
// leader became the leader: nobody is removed for an absence that another leader
// saw. It is not safe for concurrent use.
type Tracker struct {
	last    time.Time
	quorum  bool // at last
	servers map[raft.ServerID]*watched
}

type watched struct {
	working bool
	since   time.Time // working from
	absent  time.Duration
}

// NewTracker begins when this peer has become the leader.
func NewTracker() *Tracker { return &Tracker{servers: make(map[raft.ServerID]*watched)} }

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

// Observe takes in what is seen now and returns how everybody does.
func (w *Tracker) Observe(o Observation) map[raft.ServerID]Health {
	var gap time.Duration
	if w.quorum && o.Quorum {
		gap = min(o.Now.Sub(w.last), maxGap)
	}
	w.last, w.quorum = o.Now, o.Quorum
	alive := make(map[raft.ServerID]bool)
	for _, p := range o.Peers {
		alive[p.ID] = p.Alive
	}
	kept := make(map[raft.ServerID]*watched)
	standings := make(map[raft.ServerID]Health)
	for _, s := range o.Config.Servers {
		k := w.servers[s.ID]
		if k == nil {
			k = &watched{}
		}
		kept[s.ID] = k
		c := o.Contacts[s.ID]
		k.absent += gap
		if alive[s.ID] || c.Answered {
			k.absent = 0
		}
		k.see(o, c)
		standing := Health{Healthy: k.working, Absent: k.absent}
		if k.working {
			standing.Stable = o.Now.Sub(k.since)
		}
		standings[s.ID] = standing
	}
	w.servers = kept
	return standings
}

func (k *watched) see(o Observation, c Contact) {
	working := c.Answered && c.Term == o.Term && c.LastIndex+maxTrailing >= o.Last
	if working && !k.working {
		k.since = o.Now
	}
	k.working = working
}
