package redislog

import (
	"maps"
	"time"

	"srsx/fsm"
)

// olderPeerTTL is how long an absent peer of an older release still counts as a member. It may
// just be restarting, or Redis may have lost the peer list.
const olderPeerTTL = 30 * time.Second

// CommonVersion returns the newest batch version that every peer is known to read.
func (n *Node) CommonVersion() uint8 {
	if p := n.presence.Load(); len(p.peers) == 0 || len(p.older) > 0 {
		return fsm.FirstVersion
	}
	return fsm.BatchVersion
}

// olderPeers returns presence.older after a heartbeat that has listed peers.
func olderPeers(before map[string]time.Time, peers []Peer, now time.Time) map[string]time.Time {
	older := make(map[string]time.Time)
	maps.Copy(older, before)
	maps.DeleteFunc(older, func(_ string, seen time.Time) bool { return now.Sub(seen) > olderPeerTTL })
	for _, p := range peers {
		if p.Commands < fsm.BatchVersion {
			older[p.ID] = now
		} else {
			delete(older, p.ID)
		}
	}
	return older
}
