package redislog

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"srsx/fsm"
)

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

// PeersBefore returns the names of the listed peers that cannot read a batch version. It is for a client
// that is no peer itself.
func (l *Log) PeersBefore(ctx context.Context, version uint8) (names []string, err error) {
	entries, err := clientOf(l).HVals(ctx, l.keys.peers).Result()
	if err != nil {
		return nil, l.explain(err)
	}
	for _, entry := range entries {
		var p Peer
		fields := strings.SplitN(entry, " ", 3) // see heartbeat.lua
		if json.Unmarshal([]byte(fields[len(fields)-1]), &p) == nil && p.Commands < version {
			names = append(names, p.Name)
		}
	}
	slices.Sort(names)
	return names, nil
}
