package access

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"
)

// In a large cluster, announcing each visit to every peer would cost viewers times peers. There a
// visit goes to three peers, its keepers, and a peer asks them when it meets an expired address.

const (
	maxBroadcast  = 16 // peers; up to here each has all visits, and a reconnect needs no question
	keepersEach   = 3  // so that a visit outlives any two peers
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
	peer     string
}

// points returns the ring, or nil while visits go to all peers.
func (g *Guard) points() []point {
	if g.peers.Keepers == nil {
		return nil
	}
	g.ring.mu.Lock()
	defer g.ring.mu.Unlock()
	if time.Since(g.ring.read) >= ringTTL {
		g.ring.points = ringOf(g.peers.Keepers())
		g.ring.read = time.Now()
	}
	return g.ring.points
}

func ringOf(peers []string) (points []point) {
	if len(peers) <= maxBroadcast {
		return nil
	}
	for _, id := range peers {
		points = append(points, point{digest(id), id})
	}
	slices.SortFunc(points, func(a, b point) int { return cmp.Compare(a.position, b.position) })
	return points
}

// keepersOf returns the peers that follow a visit on the ring. Visits have only 256 positions, which
// bounds the number of peers that one peer talks to.
func keepersOf(points []point, key visit) (keepers [keepersEach]string) {
	first, _ := slices.BinarySearchFunc(points, key.Client[:2], func(p point, position string) int { return cmp.Compare(p.position, position) })
	for i := range keepers {
		keepers[i] = points[(first+i)%len(points)].peer
	}
	return keepers
}

// question asks a keeper for one visit, and the answer is an announcement. Or it asks any peer for a token.
type question struct {
	Visit *visit `json:"find_visit"`
	Token string `json:"has_token,omitempty"`
}

// hasVisit reports whether a visit lasts. It may wait for the keepers, up to lookupTimeout.
func (g *Guard) hasVisit(key visit) bool {
	if g.visits.left(key) > 0 {
		return true
	}
	points := g.points()
	if points == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	message, _ := json.Marshal(question{Visit: &key}) // cannot fail
	answers := make(chan []byte, keepersEach)
	for _, keeper := range keepersOf(points, key) {
		go func() { answers <- g.peers.AskOne(ctx, keeper, message) }()
	}
	for range keepersEach {
		g.store(<-answers)
		if g.visits.left(key) > 0 {
			return true
		}
	}
	return false
}
