package replicated

import (
	"maps"
	"slices"
	"sync"
	"time"

	"srsx/fsm"
	"srsx/lb"
)

// auditKey in the reply to a report asks for report.Publishing. No origin has this id.
const auditKey lb.OriginID = ""

// publisherAudit finds the publishers that died with their peer. The state does not record which
// holder of a placement publishes, so the leader asks the remaining peers.
type publisherAudit struct {
	mu     sync.Mutex
	heard  map[fsm.Holder]time.Time // last report; zero once its placements are in doubt
	doubts map[uint64]doubt         // by generation
	silent map[string]silentPeer    // by node id
}

// silentPeer may be cut off, and still feed the origins of its streams. They keep their placements for
// [fsm.OrphanAfter], also if other clients come and go. Otherwise a second encoder would get another origin.
type silentPeer struct {
	since   time.Time
	streams map[lb.Stream]bool
}

// doubt is a stream that is unpublished at the deadline, unless a peer claims it.
type doubt struct {
	stream   lb.Stream
	deadline time.Time
}

func newPublisherAudit() *publisherAudit {
	return &publisherAudit{heard: make(map[fsm.Holder]time.Time), doubts: make(map[uint64]doubt), silent: make(map[string]silentPeer)}
}

// record notes a report and its claims, and reports whether doubts remain.
func (a *publisherAudit) record(r report, now time.Time) bool {
	a.mu.Lock()
	defer a.mu.Unlock()

	a.heard[r.Holder] = now
	delete(a.silent, r.Holder.Peer)

	for _, generation := range r.Publishing {
		delete(a.doubts, generation)
	}

	return len(a.doubts) > 0
}

// due returns up to expiryBatch commands for unclaimed streams, and repeats each until it is
// applied. expired are the commands of leases.due, after which the state has forgotten the holds.
func (a *publisherAudit) due(s *fsm.State, now time.Time, expired []fsm.Command) (commands []fsm.Command) {
	a.mu.Lock()
	defer a.mu.Unlock()

	maps.DeleteFunc(a.heard, func(h fsm.Holder, _ time.Time) bool { return !s.Holds(h) })
	for _, h := range s.Holders() {
		heard, known := a.heard[h]
		switch {
		case slices.Contains(expired, fsm.Command(fsm.PeerGone{Holder: h})), !heard.IsZero() && now.Sub(heard) > doubtAfter:
			a.doubtLocked(s, h, now)
		case !known:
			a.heard[h] = now
		}
	}

	for _, generation := range slices.Sorted(maps.Keys(a.doubts)) {
		d := a.doubts[generation]
		if len(commands) == expiryBatch {
			break
		}

		if now.Before(d.deadline) {
			continue
		}

		if p, _ := s.Placement(d.stream); p.Generation == generation && p.Publishing {
			commands = append(commands, fsm.Unpublish{Stream: d.stream, Generation: generation})
		} else {
			delete(a.doubts, generation)
		}
	}

	return commands
}

func (a *publisherAudit) doubtLocked(s *fsm.State, h fsm.Holder, now time.Time) {
	a.heard[h] = time.Time{}

	held := make(map[lb.Stream]bool)
	a.silent[h.Peer] = silentPeer{now, held} // the next report of a later run undoes it

	for _, stream := range s.HeldBy(h) {
		held[stream] = true
		if p, _ := s.Placement(stream); p.Publishing && !p.Found() {
			a.doubts[p.Generation] = doubt{stream, now.Add(claimWindow)}
		}
	}
}

// expiries is [fsm.State.Due] without the idle placements of a [silentPeer].
func (a *publisherAudit) expiries(s *fsm.State, now, logTime time.Time) []fsm.Command {
	a.mu.Lock()
	defer a.mu.Unlock()

	maps.DeleteFunc(a.silent, func(_ string, p silentPeer) bool { return now.Sub(p.since) >= fsm.OrphanAfter })

	limit := expiryBatch
	for _, peer := range a.silent {
		limit += len(peer.streams)
	}

	due := slices.DeleteFunc(s.Due(logTime, limit), func(c fsm.Command) bool {
		expire, isExpire := c.(fsm.Expire)

		return isExpire && a.keepsLocked(s, expire.Stream)
	})

	return due[:min(len(due), expiryBatch)]
}

func (a *publisherAudit) keepsLocked(s *fsm.State, stream lb.Stream) bool {
	if p, _ := s.Placement(stream); len(p.Copies) > 0 { // it may be one of those that is due
		return false
	}

	for _, peer := range a.silent {
		if peer.streams[stream] {
			return true
		}
	}

	return false
}

// observe ends a doubt with the publication, so that it cannot affect the next one.
func (a *publisherAudit) observe(change fsm.Change) {
	if change.Kind == fsm.Unpublished {
		a.mu.Lock()
		defer a.mu.Unlock()

		delete(a.doubts, change.Generation)
	}
}

// published returns the generations of the placements that have a local publisher.
func (r *replica) published() (generations []uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()

	for _, s := range r.sessions {
		if s.publishers > 0 {
			generations = append(generations, s.generation)
		}
	}

	slices.Sort(generations) // simulations must be repeatable
	return generations
}
