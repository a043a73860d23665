package redislog

import (
	"maps"
	"time"

	"srsx/fsm"
)

// olderPeerTTL is how long an absent peer of an older release still counts as a member. It may
// just be restarting, or Redis may have lost the peer list.
const olderPeerTTL = 30 * time.Second

type olderPeer struct {
	version uint8 // newest batch version that it reads
	seen    time.Time
}

// CommonVersion returns the newest batch version that every peer is known to read.
func (n *Node) CommonVersion() uint8 {
	p := n.presence.Load()
	if len(p.peers) == 0 {
		return fsm.FirstVersion
	}
	version := uint8(fsm.BatchVersion)
	for _, older := range p.older {
		version = min(version, older.version)
	}
	return version
}

// olderPeers returns presence.older after a heartbeat that has listed peers.
func olderPeers(before map[string]olderPeer, peers []Peer, now time.Time) map[string]olderPeer {
	older := make(map[string]olderPeer)
	maps.Copy(older, before)
	maps.DeleteFunc(older, func(_ string, p olderPeer) bool { return now.Sub(p.seen) > olderPeerTTL })
	for _, p := range peers {
		if p.Commands < fsm.BatchVersion {
			older[p.ID] = olderPeer{version: max(p.Commands, fsm.FirstVersion), seen: now}
		} else {
			delete(older, p.ID)
		}
	}
	return older
}
