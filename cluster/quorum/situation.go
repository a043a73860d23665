// Package quorum decides which peers are in the Raft configuration and which of them vote. The
// leader compares gossip with the configuration and changes it one step at a time, always keeping a
// healthy majority. The policy is the pure function [Next]. See docs/adr/0029.
package quorum

import (
	"time"

	"github.com/hashicorp/raft"
)

// Peer is a peer as gossip shows it.
type Peer struct {
	ID       raft.ServerID
	Name     string
	Address  raft.ServerAddress // of its cluster port
	Alive    bool
	Left     bool   // left or was removed
	Leaving  bool   // alive, but about to leave
	Cluster  string // UUID; empty for a newcomer
	NonVoter bool
	Commands uint16 // newest command version supported
}

// Health is a server's recent record, as measured by a [Tracker].
type Health struct {
	Healthy bool          // answers now and has nearly all of the log
	Stable  time.Duration // how long it has been healthy
	Absent  time.Duration // how long it was missing while the leader had a majority
}

// Situation is what a leader knows at one moment.
type Situation struct {
	Self     raft.ServerID // the leader
	Cluster  string        // UUID
	Commands uint16        // version of commands in use
	Config   raft.Configuration
	Peers    []Peer // the leader included
	Health   map[raft.ServerID]Health
}

// Settings bound what is done. Zero values mean the default.
type Settings struct {
	// Voters is how many peers vote: 1, 3, 5 or 7. By default 3, and 5 where more
	// than five peers may.
	Voters int
	// Stabilization is how long a replica works before it may vote; default 10 s.
	Stabilization time.Duration
	// ReplaceAfter is how long a voter is absent before a replica votes in its
	// place; default 1 min, which is longer than a restart.
	ReplaceAfter time.Duration
	// RemoveAfter is how long a peer is absent before it is no member any more;
	// default 72 h.
	RemoveAfter time.Duration
	// MinVoters is how few voters absence alone may leave; default 2.
	MinVoters int
}

func (s Settings) withDefaults() Settings {
	if s.Stabilization == 0 {
		s.Stabilization = 10 * time.Second
	}
	if s.ReplaceAfter == 0 {
		s.ReplaceAfter = time.Minute
	}
	if s.RemoveAfter == 0 {
		s.RemoveAfter = 72 * time.Hour
	}
	if s.MinVoters == 0 {
		s.MinVoters = 2
	}
	return s
}

// votersAmong returns how many of so many peers that may vote should, at most.
func (s Settings) votersAmong(eligible int) int {
	switch {
	case s.Voters > 0:
		return s.Voters
	case eligible > 5:
		return 5
	default:
		return 3
	}
}

// Action is what a [Step] does.
type Action string

// Actions of a [Step].
const (
	Add     Action = "add"     // a newcomer, as a replica
	Move    Action = "move"    // a server to another address
	Promote Action = "promote" // a replica to a voter
	Demote  Action = "demote"  // a voter to a replica
	Remove  Action = "remove"
)

// Step is one change of the configuration.
type Step struct {
	Do      Action
	ID      raft.ServerID
	Name    string             // empty if gossip does not know it
	Address raft.ServerAddress // of an Add, Move or Promote
	Reason  string
}

// Note explains to the operator why a peer was left unchanged.
type Note struct {
	ID   raft.ServerID
	Text string
}

// planner is a Situation with indexes.
type planner struct {
	Situation
	set    Settings
	peers  map[raft.ServerID]Peer
	voters []raft.Server
	notes  []Note
}

func newPlanner(s Situation, set Settings) *planner {
	p := &planner{Situation: s, set: set.withDefaults(), peers: make(map[raft.ServerID]Peer)}
	for _, peer := range s.Peers {
		p.peers[peer.ID] = peer
	}
	for _, server := range s.Config.Servers {
		if server.Suffrage == raft.Voter {
			p.voters = append(p.voters, server)
		}
	}
	return p
}

func (p *planner) healthy(id raft.ServerID) bool { return id == p.Self || p.Health[id].Healthy }

// lost reports whether a voter has been away for longer than a restart takes.
func (p *planner) lost(id raft.ServerID) bool {
	return id != p.Self && p.Health[id].Absent >= p.set.ReplaceAfter
}

func (p *planner) departing(id raft.ServerID) bool { return p.peers[id].Left || p.peers[id].Leaving }

// staying counts the voters that are neither departing nor restarted with -non-voter.
func (p *planner) staying() (n int) {
	for _, v := range p.voters {
		if p.eligible(v.ID) {
			n++
		}
	}
	return n
}

// eligible reports whether a server may vote at all.
func (p *planner) eligible(id raft.ServerID) bool { return !p.peers[id].NonVoter && !p.departing(id) }

// majorityWithout reports whether most voters other than id, which may be empty, are healthy.
func (p *planner) majorityWithout(id raft.ServerID) bool {
	voters, working := 0, 0
	for _, v := range p.voters {
		if v.ID == id {
			continue
		}
		voters++
		if p.healthy(v.ID) {
			working++
		}
	}
	return working > voters/2
}

func (p *planner) note(id raft.ServerID, text string) {
	p.notes = append(p.notes, Note{ID: id, Text: text})
}

func (p *planner) name(id raft.ServerID) string {
	if name := p.peers[id].Name; name != "" {
		return name
	}
	return string(id)
}

func (p *planner) step(do Action, id raft.ServerID, reason string) *Step {
	return &Step{Do: do, ID: id, Name: p.peers[id].Name, Reason: reason}
}
