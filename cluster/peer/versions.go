package peer

import (
	"math"
	"sync/atomic"
	"time"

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
	*roster

	cached atomic.Pointer[cachedVersion]
}

// commandVersion returns the newest command version that all Raft members support. An absent one counts with
// its last known version, an unknown one with oldestCommands.
func (v *versions) commandVersion() uint16 {
	now := time.Now()
	if l := v.cached.Load(); l != nil && now.Sub(l.at) < versionTTL {
		return l.inUse
	}
	inUse := v.config.maxVersion
	for _, s := range v.node.Servers() {
		m, _ := v.gossip.Member(s.ID)
		inUse = min(inUse, max(m.Commands, oldestCommands))
	}
	v.cached.Store(&cachedVersion{now, inUse})
	return inUse
}

// batchVersion is commandVersion in the width of a batch header.
func (v *versions) batchVersion() uint8 { return uint8(min(v.commandVersion(), math.MaxUint8)) }

// requiredVersion returns the command version that a new member must support. A release without
// copies may join until the cluster has used one of their commands.
func (v *versions) requiredVersion() (version uint16) {
	v.node.View(func(s *fsm.State) { version = uint16(s.Version()) })
	return max(version, min(v.commandVersion(), fsm.RunsVersion))
}
