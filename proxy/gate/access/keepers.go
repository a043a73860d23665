package access

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"srsx/lb/group"
)

// In a large cluster, announcing each visit to every peer would cost viewers times peers. There a
// visit goes to three peers, its keepers, and a peer asks them when it meets an expired address.

const callFindVisit = group.Call[visit, []notice](group.FindVisit)

const (
	keepersEach   = 3 // so that a visit outlives any two peers
	ringTTL       = time.Second
	lookupTimeout = time.Second
)

// ring finds the keepers of a visit by consistent hashing, so a new peer changes few of them.
type ring struct {
	mu     sync.Mutex
	points []point   // guarded by mu; sorted; never changed in place
	read   time.Time // guarded by mu
}

type point struct {
	position string // a digest, as in a visit
	peer     group.Member
}

// points returns the ring, or nil while visits go to all peers.
func (g *Guard) points() []point {
	g.ring.mu.Lock()
	defer g.ring.mu.Unlock()
	if time.Since(g.ring.read) >= ringTTL {
		g.ring.points = ringOf(g.peers.Group.All().Members)
		g.ring.read = time.Now()
	}
	return g.ring.points
}

// ringOf returns nil for a small group, where a reconnect then needs no question.
func ringOf(peers []group.Member) (points []point) {
	if len(peers) <= group.MaxBroadcast {
		return nil
	}

	for _, m := range peers {
		points = append(points, point{digest(m.ID), m})
	}
	slices.SortFunc(points, func(a, b point) int { return cmp.Compare(a.position, b.position) })
	return points
}

// keepersOf returns the peers that follow a visit on the ring. Visits have only 256 positions, which
// bounds the number of peers that one peer talks to.
func keepersOf(points []point, key visit) (keepers [keepersEach]group.Member) {
	first, _ := slices.BinarySearchFunc(points, key.Client[:2], func(p point, position string) int { return cmp.Compare(p.position, position) })
	for i := range keepers {
		keepers[i] = points[(first+i)%len(points)].peer
	}
	return keepers
}

func (g *Guard) findVisit(key visit) []notice { return []notice{{key, max(0, g.visits.left(key))}} }

// hasVisit reports whether a visit lasts. It may wait for the keepers, up to lookupTimeout.
func (g *Guard) hasVisit(key visit) bool {
	if g.visits.left(key) > 0 {
		return true
	}

	points := g.points()
	if points == nil {
		return false
	}

	keepers := keepersOf(points, key)

	return g.askForVisit(g.peers.Group.Only(keepers[:]...), key)
}

// hasMissedVisit is hasVisit for one that a small cluster may have announced before this peer started.
func (g *Guard) hasMissedVisit(key visit) bool {
	isYoung := time.Since(g.started) < 2*g.policy.Load().reconnect

	return isYoung && g.points() == nil && g.askForVisit(g.peers.Group.Others(), key)
}

func (g *Guard) askForVisit(peers group.Peers, key visit) bool {
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()

	for reply := range callFindVisit.AskEach(ctx, peers, key) {
		g.hearVisits(reply.Answer)
		if g.visits.left(key) > 0 {
			return true
		}
	}

	return false
}
