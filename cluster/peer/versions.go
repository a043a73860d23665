package peer

import (
	"math"
	"time"

	"srsx/cluster/membership/quorum"
	"srsx/fsm"
)

// oldestCommands is the command version that every release supports.
const oldestCommands = 1

// versionTTL is how long commandVersion caches its result; every proposal calls it.
const versionTTL = 50 * time.Millisecond

type cachedVersion struct {
	at    time.Time
	inUse uint16
}

// commandVersion returns the newest command version that all Raft members support.
func (p *Peer) commandVersion() uint16 {
	now := time.Now()
	if l := p.versions.Load(); l != nil && now.Sub(l.at) < versionTTL {
		return l.inUse
	}
	members := p.Raft().GetConfiguration().Configuration()
	known := make([]quorum.Peer, 0, len(members.Servers))
	for _, s := range members.Servers {
		if m, ok := p.gossip.Member(string(s.ID)); ok {
			known = append(known, quorum.Peer{ID: s.ID, Commands: m.Commands})
		}
	}
	inUse := quorum.CommandVersion(members, known, p.config.maxVersion, oldestCommands)
	p.versions.Store(&cachedVersion{now, inUse})
	return inUse
}

// batchVersion is commandVersion in the width of a batch header.
func (p *Peer) batchVersion() uint8 { return uint8(min(p.commandVersion(), math.MaxUint8)) }

// requiredVersion returns the command version that a new member must support. A release without
// copies may join until the cluster has used one of their commands.
func (p *Peer) requiredVersion() (version uint16) {
	p.View(func(s *fsm.State) { version = uint16(s.Version()) })
	return max(version, min(p.commandVersion(), fsm.RunsVersion))
}
