package quorum

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"
)

// Raft rejects two servers with one address, which would block swapped or reused addresses forever.
// The old holder is parked at an invalid one (RFC 6761 section 6.4) until it returns.
const parkedHost = ".parked.invalid:1"

func parked(id raft.ServerID) raft.ServerAddress { return raft.ServerAddress(string(id) + parkedHost) }

// holder returns the server that has an address in the configuration.
func (p *planner) holder(address raft.ServerAddress) (raft.Server, bool) {
	i := slices.IndexFunc(p.Config.Servers, func(s raft.Server) bool { return s.Address == address })
	if i < 0 {
		return raft.Server{}, false
	}
	return p.Config.Servers[i], true
}

// move updates a server's changed address, preferring one that is free.
func (p *planner) move() *Step {
	var blocked []Peer
	for _, s := range p.Config.Servers {
		peer := p.peers[s.ID]
		if !peer.Alive || peer.Left || peer.Address == s.Address {
			continue
		}
		if _, taken := p.holder(peer.Address); taken {
			blocked = append(blocked, peer)
			continue
		}
		return p.moveTo(s.ID, peer.Address, "it has come back at another address")
	}
	for _, peer := range blocked {
		if step := p.parkHolder(peer); step != nil {
			return step
		}
	}
	return nil
}

// parkHolder parks the server that holds peer's address, unless it is still alive there.
func (p *planner) parkHolder(peer Peer) *Step {
	holder, _ := p.holder(peer.Address)
	if other := p.peers[holder.ID]; other.Alive && other.Address == peer.Address {
		p.note(peer.ID, fmt.Sprintf("%s advertises %s, which is the address of %s", p.name(peer.ID), peer.Address, p.name(holder.ID)))
		return nil
	}
	return p.moveTo(holder.ID, parked(holder.ID), p.name(peer.ID)+" has its address now")
}

func (p *planner) moveTo(id raft.ServerID, address raft.ServerAddress, reason string) *Step {
	step := p.step(Move, id, reason)
	step.Address = address
	return step
}

// add admits newcomers as replicas.
func (p *planner) add() *Step {
	servers := make(map[raft.ServerID]bool, len(p.Config.Servers))
	for _, s := range p.Config.Servers {
		servers[s.ID] = true
	}
	newcomers := slices.DeleteFunc(slices.Clone(p.Peers), func(peer Peer) bool {
		foreign := peer.Cluster != "" && peer.Cluster != p.Cluster
		return servers[peer.ID] || foreign || !peer.Alive || peer.Left || peer.Leaving
	})
	slices.SortFunc(newcomers, func(a, b Peer) int { return cmp.Compare(a.ID, b.ID) })
	for _, peer := range newcomers {
		if _, taken := p.holder(peer.Address); taken {
			if step := p.parkHolder(peer); step != nil {
				return step
			}
			continue
		}
		step := p.step(Add, peer.ID, "it has joined")
		step.Address = peer.Address
		return step
	}
	return nil
}
