package replicated

import (
	"maps"
	"sync"
	"time"

	"srsx/fsm"
)

// leases is the leader's record of which holders are alive.
type leases struct {
	ttl time.Duration

	mu    sync.Mutex
	until map[string]map[fsm.Holder]time.Time // by peer, so that a renewal visits only its runs
}

func newLeases(ttl time.Duration) *leases {
	return &leases{ttl: ttl, until: make(map[string]map[fsm.Holder]time.Time)}
}

// runsLocked returns the leases of a holder's peer.
func (l *leases) runsLocked(h fsm.Holder) map[fsm.Holder]time.Time {
	if l.until[h.Peer] == nil {
		l.until[h.Peer] = make(map[fsm.Holder]time.Time)
	}

	return l.until[h.Peer]
}

// reset grants a lease to every holder in s.
func (l *leases) reset(s *fsm.State, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()

	for _, h := range s.Holders() {
		l.runsLocked(h)[h] = now.Add(l.ttl + defaultLeaseTTL)
	}
}

// renew extends a lease and expires those of the peer's earlier runs: a data directory has only one
// process.
func (l *leases) renew(h fsm.Holder, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()

	runs := l.runsLocked(h)
	runs[h] = now.Add(l.ttl)
	for other := range runs {
		if other.Epoch < h.Epoch {
			runs[other] = now
		}
	}
}

// due returns a PeerGone for every holder whose lease has expired.
func (l *leases) due(s *fsm.State, now time.Time) []fsm.Command {
	l.mu.Lock()
	defer l.mu.Unlock()

	var commands []fsm.Command
	for _, h := range s.Holders() {
		runs := l.runsLocked(h)
		until, known := runs[h]
		if !known { // it has not reported yet
			runs[h] = now.Add(l.ttl)
			continue
		}

		if now.After(until) {
			commands = append(commands, fsm.PeerGone{Holder: h})
		}
	}

	for peer, runs := range l.until {
		maps.DeleteFunc(runs, func(h fsm.Holder, until time.Time) bool { return now.After(until) && !s.Holds(h) })
		if len(runs) == 0 {
			delete(l.until, peer)
		}
	}

	return commands
}
