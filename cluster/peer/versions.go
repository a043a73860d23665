package peer

import (
	"math"
	"sync/atomic"
	"time"

	"srsx/cluster/membership/quorum"
	"srsx/fsm"
)

// oldestCommands is the command version that every release supports.
const oldestCommands = 1

type cachedVersion struct {
	at    time.Time
	inUse uint16
}

// versions finds the versions of commands that the cluster may use.
type versions struct {
	newest  uint16 // that this peer supports
	members *roster
	cached  atomic.Pointer[cachedVersion]
}

// commandVersion returns the newest command version that all Raft members support.
func (v *versions) commandVersion() uint16 {
	now := time.Now()
	if l := v.cached.Load(); l != nil && now.Sub(l.at) < versionTTL {
		return l.inUse
	}
	members := v.members.node.Raft().GetConfiguration().Configuration()
	known := make([]quorum.Peer, 0, len(members.Servers))
	for _, s := range members.Servers {
		if m, ok := v.members.gossip.Member(string(s.ID)); ok {
			known = append(known, quorum.Peer{ID: s.ID, Commands: m.Commands})
		}
	}
	inUse := quorum.CommandVersion(members, known, v.newest, oldestCommands)
	v.cached.Store(&cachedVersion{now, inUse})
	return inUse
}

// batchVersion is commandVersion in the width of a batch header.
func (v *versions) batchVersion() uint8 { return uint8(min(v.commandVersion(), math.MaxUint8)) }

// requiredVersion returns the command version that a new member must support. A release without
// copies may join until the cluster has used one of their commands.
func (v *versions) requiredVersion() (version uint16) {
	v.members.node.View(func(s *fsm.State) { version = uint16(s.Version()) })
	return max(version, min(v.commandVersion(), fsm.RunsVersion))
}
