package simulation

import (
	"context"
	"fmt"
	"slices"
	"time"

	"srsx/lb"
)

// reachTime is how long after the last fault new viewers may still be sent to an origin without media.
const reachTime = 5 * time.Second

// cutOffRack separates a peer and an origin from all other hosts, but not from each other.
func (w *world) cutOffRack(peer, origin string) {
	w.net.partition(slices.Concat(w.group.ids, w.originIDs), []string{peer, origin}, 3)
}

// watchReach requires that new viewers reach an origin that a publisher feeds, from reachTime after the
// call until ctx ends. The operator goes on, so each later mismatch gets the same time.
func (ck *checker) watchReach(ctx context.Context) {
	since := make(map[string]time.Time)
	for running := true; running; running = pause(ctx, reachTime/20) {
		before := since
		since = make(map[string]time.Time)

		for _, what := range ck.unreached() {
			began, known := before[what]
			if !known {
				began = time.Now()
			}

			since[what] = began
			if time.Since(began) >= reachTime {
				ck.violated("%s", what)
				return
			}
		}
	}
}

func (ck *checker) unreached() (found []string) {
	for i := range streams {
		stream := streamNamed(i)
		fed := ck.fedOrigins(stream)

		for _, at := range ck.world.peers {
			p, _, placed := at.run().balancer.Lookup(stream)
			if placed && len(fed) > 0 && !slices.Contains(fed, p.Origin) {
				found = append(found, fmt.Sprintf("%s sends viewers of %s to an origin that no publisher feeds", at.id, stream))
			}
		}
	}

	return found
}

func (ck *checker) fedOrigins(stream lb.Stream) (fed []lb.OriginID) {
	for _, at := range ck.world.peers {
		for _, e := range at.run().router.OfStream(stream) {
			if isOnAir(e) {
				fed = append(fed, e.Origin().ID)
			}
		}
	}

	return fed
}
