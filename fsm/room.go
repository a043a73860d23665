package fsm

import (
	"cmp"
	"fmt"
)

// Unlimited is the [Gauge.Room] of an origin without a stated limit.
const Unlimited = 1<<31 - 1

// ErrNoRoom is an [ErrNoCandidate], with the same text, for which a limit is the only reason at some origin.
var ErrNoRoom = fmt.Errorf("%w", ErrNoCandidate)

// ReasonNoRoom excludes an origin that lacks [Gauge.Room].
const ReasonNoRoom = "full: its limit of connections or bandwidth"

// AreStated reports whether the operator has given an origin a limit of connections or bandwidth.
func (l *Limits) AreStated(o *Origin) bool { return l.of(o) != Usage{} }

// Room returns how many more publishers and players the stated limits allow. It may be negative. A limit that is
// only guessed, such as that of the CPU, takes no room away.
func (g *Gauge) Room() int {
	if g.stated == (Usage{}) {
		return Unlimited
	}

	capacity := float64(Unlimited - 1)
	if limit := g.stated.Connections; limit > 0 {
		capacity = limit - reserve(limit, g.scale.Peers)
	}

	bitrate := cmp.Or(g.load.Usage.Bandwidth/max(g.load.Usage.Connections, 1), g.scale.Bitrate)
	if g.stated.Bandwidth > 0 && bitrate > 0 {
		capacity = min(capacity, g.stated.Bandwidth/bitrate)
	}

	publishers := g.Streams - g.load.Idle

	return max(int(capacity), 1) - publishers - g.load.Seats
}

// Seat accounts for players that would come to the origin.
func (g *Gauge) Seat(players int) { g.load.Seats += players }

// reserve is the part of a limit that stays free for short connections, such as the requests of HLS. It is at
// least enough for a health check and a probe of each voter, and one request to the API. Each can come twice,
// because an origin that has just restarted is checked under its old and its new id.
func reserve(limit float64, peers int) float64 {
	const share, perPeer, maxVoters = 0.05, 4, 5

	forChecks := float64(2 + perPeer*min(max(peers, 1), maxVoters))

	return min(max(limit*share, forChecks), limit/2)
}
