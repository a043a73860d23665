package simulation

import (
	"fmt"
	"slices"
	"time"

	"srsx/fsm"
	"srsx/test/kit/waittest"
)

// checkHeld requires that every session has a matching placement, hold and publishing flag. The
// cluster gets a second to catch up.
func (ck *checker) checkHeld() {
	before := ck.unheld()
	time.Sleep(staleness)
	for _, what := range ck.unheld() {
		if slices.Contains(before, what) {
			ck.violated("%s", what)
		}
	}
}

func (ck *checker) unheld() (found []string) {
	ck.mu.Lock()
	defer ck.mu.Unlock()
	for l := range ck.leases {
		if !l.at.host.alive() || ck.superseded(l) {
			continue
		}
		s := l.Placement.Stream
		p, placedOn, ok := l.at.balancer.Lookup(s)
		// A peer that was cut off may know the server by a former id, so look it up by its address.
		origin, _ := l.at.balancer.Origin(ck.world.origins.of(l.Origin.IP).ID)
		switch {
		case !ok && origin.State == fsm.Draining && l.mayLoseHold: // a draining origin refuses the reclaim
		case ok && placedOn.State == fsm.Down && p.Origin != origin.ID && l.mayLoseHold: // a former id takes no hold
		case !ok:
			found = append(found, fmt.Sprintf("%s is not placed, though a session at %s is on it", s, l.at.peer.id))
		case p.Origin != l.Origin.ID || !slices.Contains(p.Holders, l.at.holder):
			found = append(found, fmt.Sprintf("%s is not held on %s by %s, which has a session there", s, l.Origin.ID, l.at.peer.id))
		case l.Publish && !p.Publishing:
			found = append(found, fmt.Sprintf("%s has a publisher at %s but is not marked as publishing", s, l.at.peer.id))
		}
	}
	return found
}

// superseded reports whether a session's stream was placed on another origin while its peer was
// partitioned.
func (ck *checker) superseded(l *lease) bool {
	for _, p := range ck.made {
		if p.stream == l.Placement.Stream && p.generation > l.Placement.Generation && p.origin != l.Origin.ID {
			return true
		}
	}
	return false
}

// checkEmpty requires that all placements expire after the last client has left.
func (ck *checker) checkEmpty() {
	orphans := false
	left := 0
	count := func() int {
		left = 0
		orphans = false
		ck.world.states(func(_ *peer, _ *run, s *fsm.State) {
			left += s.Len()
			for p := range s.Placements() {
				orphans = orphans || p.Orphaned
			}
		})
		return left
	}
	if !waittest.Poll(fsm.ReleaseAfter+5*time.Second, func() bool { return count() == 0 }) && orphans {
		waittest.Poll(fsm.OrphanAfter, func() bool { return count() == 0 })
	}
	if left > 0 {
		ck.world.states(func(p *peer, _ *run, s *fsm.State) {
			for placement := range s.Placements() {
				ck.violated("all clients have left, %s still has %+v", p.id, placement)
			}
		})
	}
	for _, p := range ck.world.peers {
		if n, _ := p.run().router.Counts(); n > 0 {
			ck.violated("%d sessions are left at %s", n, p.id)
		}
	}
}

// checkSame requires that all peers end with the same state.
func (ck *checker) checkSame() {
	same := func() bool {
		hashes := make(map[uint64]bool)
		ck.world.states(func(_ *peer, _ *run, s *fsm.State) { hashes[s.Hash()] = true })
		return len(hashes) == 1
	}
	if !waittest.Poll(10*time.Second, same) {
		ck.world.states(func(p *peer, _ *run, s *fsm.State) {
			ck.violated("%s ends with entry %d, state %x", p.id, s.Index(), s.Hash())
		})
	}
}

// checkOrigins requires that exactly the origins that run are not down.
func (ck *checker) checkOrigins() {
	ck.world.states(func(p *peer, _ *run, s *fsm.State) {
		for _, o := range s.Origins() {
			runs := ck.world.origins.of(o.IP).Incarnation == o.Incarnation
			if runs == (o.State == fsm.Down) {
				ck.violated("%s has origin %s %s, and it runs: %t", p.id, o.ID, o.State, runs)
			}
		}
	})
}
