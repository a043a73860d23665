package redislog

import (
	"context"
	"encoding/json"
	"strconv"
	"strings"
	"time"

	"srsx/cluster/release"
	"srsx/lb/jobs"
)

// CheckRelease returns an error if the peer's release is too old to share a log with this one.
func (p Peer) CheckRelease() error {
	const commandsOf070 = 4

	return release.Check(release.Announcement{Name: p.Name, Version: p.Version, LacksFields: p.Commands < commandsOf070})
}

// TooOld returns the errors of [Peer.CheckRelease] for the peers that run, by name. It is never nil.
func (n *Node) TooOld() map[string]error {
	old := make(map[string]error)
	for _, p := range n.Peers() {
		if err := p.CheckRelease(); err != nil {
			old[p.Name] = err
		}
	}

	return old
}

// checkFleet keeps this process from writing to a fleet whose running peers are all too old. Once it has passed,
// it always does: an old peer that comes later must not stop the others.
//
// A peer that was killed leaves its lease behind. So only a renewal shows that it runs.
func (l *Log) checkFleet(ctx context.Context) error {
	firstEnds := make(map[string]time.Time)

	for began := time.Now(); !l.isFleetNew.Load(); {
		leases, err := l.readLeases(ctx)
		if err != nil {
			return err
		}

		if !areAllTooOld(leases) || time.Since(began) > lease {
			l.isFleetNew.Store(true)
			break
		}

		for _, p := range leases {
			if first, isKnown := firstEnds[p.ID]; isKnown && !p.ends.Equal(first) {
				return p.CheckRelease()
			}
			firstEnds[p.ID] = p.ends
		}

		if !jobs.Sleep(ctx, minPause) {
			return context.Cause(ctx)
		}
	}

	return nil
}

type leasedPeer struct {
	Peer

	ends time.Time // by the clock of Redis
}

func areAllTooOld(leases []leasedPeer) bool {
	for _, p := range leases {
		if p.CheckRelease() == nil {
			return false
		}
	}

	return len(leases) > 0
}

// readLeases returns the peers whose lease lasts. Unlike a heartbeat, it writes nothing.
func (l *Log) readLeases(ctx context.Context) (leases []leasedPeer, err error) {
	records, err := clientOf(l).HGetAll(ctx, l.keys.peers).Result()
	if err != nil || len(records) == 0 {
		return nil, err
	}

	now, err := clientOf(l).Time(ctx).Result()
	if err != nil {
		return nil, err
	}

	for _, record := range records {
		ends, rest, _ := strings.Cut(record, " ") // see heartbeat.lua
		_, info, _ := strings.Cut(rest, " ")
		millis, _ := strconv.ParseInt(ends, 10, 64) // unreadable: expired

		p := leasedPeer{ends: time.UnixMilli(millis)}
		if p.ends.After(now) && json.Unmarshal([]byte(info), &p.Peer) == nil {
			leases = append(leases, p)
		}
	}

	return leases, nil
}

// logOldPeers names the peers that are too old. Nothing can keep them out of Redis.
func (n *Node) logOldPeers(ctx context.Context, peers []Peer) {
	for _, p := range peers {
		if err := p.CheckRelease(); err != nil && n.oldPeerLog.Allow(p.ID) {
			n.config.Log.ErrorContext(ctx, "a peer is too old, and may admit clients that the others refuse", "err", err, "next", "stop "+p.Name)
		}
	}
}
