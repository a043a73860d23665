// Package quorum decides which peers are in the Raft configuration and which of them vote. The
// leader compares gossip with the configuration and changes it one step at a time, always keeping a
// healthy majority. The policy is the pure function [Next]. See docs/internals/adr/0029-our-own-promoter.md.
package quorum

import (
	"cmp"
	"slices"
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
}

// Health is a server's recent record, as measured by a [Tracker].
type Health struct {
	Healthy bool          // answers now and has nearly all of the log
	Stable  time.Duration // how long it has been healthy
	Absent  time.Duration // how long it was missing while the leader had a majority
}

// Situation is what a leader knows at one moment.
type Situation struct {
	Self    raft.ServerID // the leader
	Cluster string        // UUID
	Config  raft.Configuration
	Peers   []Peer // the leader included
	Health  map[raft.ServerID]Health
}

const (
	minVoters   = 2 // the removal of absent servers never leaves fewer
	usualVoters = 3 // the fewest that survive a failure
)

// maxVoters returns the limit on voters for a number of eligible peers.
func maxVoters(eligible int) int {
	if eligible > 5 {
		return 5
	}
	return usualVoters
}

// InitialVoters returns how many of a new cluster's peers vote. The number is odd.
func InitialVoters(peers int) int {
	if peers < 3 {
		return 1
	}
	return maxVoters(peers)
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

func (s Situation) isServer(id raft.ServerID) bool {
	return slices.ContainsFunc(s.Config.Servers, func(server raft.Server) bool { return server.ID == id })
}

func (s Situation) isVoter(id raft.ServerID) bool {
	return slices.ContainsFunc(s.Config.Servers, func(server raft.Server) bool {
		return server.ID == id && server.Suffrage == raft.Voter
	})
}

// changesReplica reports whether a step adds or removes a server that does not vote.
func (s Situation) changesReplica(step *Step) bool {
	removesReplica := step.Do == Remove && !s.isVoter(step.ID)
	return step.Do == Add || removesReplica
}

// planner is a Situation with indexes.
type planner struct {
	Situation
	peers  map[raft.ServerID]Peer
	voters []raft.Server
	notes  []Note
}

func newPlanner(s Situation) *planner {
	p := &planner{Situation: s, peers: make(map[raft.ServerID]Peer)}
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

// lost reports whether a voter has been away for longer than a restart takes. It waits less if the
// absent voters leave no margin: three of five are a majority only while all three run, but three
// of three can lose one.
func (p *planner) lost(id raft.ServerID) bool {
	limit := replaceAfter
	if len(p.voters) > usualVoters && !p.survivesFailure() {
		limit = urgentAfter
	}
	return id != p.Self && p.Health[id].Absent >= limit
}

// survivesFailure reports whether a majority remains if a healthy voter fails.
func (p *planner) survivesFailure() bool {
	healthy, voters := p.countVotersWithout("")
	return healthy-1 > voters/2
}

func (p *planner) departing(id raft.ServerID) bool { return p.peers[id].Left || p.peers[id].Leaving }

// countEligible counts the servers that may vote.
func (p *planner) countEligible(servers []raft.Server) (n int) {
	for _, s := range servers {
		if p.eligible(s.ID) {
			n++
		}
	}
	return n
}

// eligible reports whether a server is neither departing nor started with -non-voter.
func (p *planner) eligible(id raft.ServerID) bool { return !p.peers[id].NonVoter && !p.departing(id) }

// majorityWithout reports whether most voters other than id, which may be empty, are healthy.
func (p *planner) majorityWithout(id raft.ServerID) bool {
	healthy, voters := p.countVotersWithout(id)
	return healthy > voters/2
}

func (p *planner) countVotersWithout(id raft.ServerID) (healthy, voters int) {
	for _, v := range p.voters {
		if v.ID == id {
			continue
		}
		voters++
		if p.healthy(v.ID) {
			healthy++
		}
	}
	return healthy, voters
}

func (p *planner) note(id raft.ServerID, text string) {
	p.notes = append(p.notes, Note{ID: id, Text: text})
}

func (p *planner) name(id raft.ServerID) string { return cmp.Or(p.peers[id].Name, string(id)) }

func (p *planner) step(do Action, id raft.ServerID, reason string) *Step {
	return &Step{Do: do, ID: id, Name: p.peers[id].Name, Reason: reason}
}
