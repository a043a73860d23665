package replicated

import (
	"slices"
	"sync"
	"time"

	"srsx/fsm"
)

// leases is the leader's record of which holders are alive.
type leases struct {
	ttl time.Duration

	mu    sync.Mutex
	until map[fsm.Holder]time.Time
}

// newLeaderGrace extends the first lease, since peers must find the new leader first.
const newLeaderGrace = 30 * time.Second

func newLeases(ttl time.Duration) *leases {
	return &leases{ttl: ttl, until: make(map[fsm.Holder]time.Time)}
}

// reset grants a lease to every holder in s.
func (l *leases) reset(s *fsm.State, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, h := range s.Holders() {
		l.until[h] = now.Add(l.ttl + newLeaderGrace)
	}
}

// renew extends a lease and expires those of the peer's earlier runs: a data directory has only one
// process.
func (l *leases) renew(h fsm.Holder, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.until[h] = now.Add(l.ttl)
	for other := range l.until {
		if other.Peer == h.Peer && other.Epoch < h.Epoch {
			l.until[other] = now
		}
	}
}

// due returns a PeerGone for every holder whose lease has expired.
func (l *leases) due(s *fsm.State, now time.Time) []fsm.Command {
	l.mu.Lock()
	defer l.mu.Unlock()
	var commands []fsm.Command
	holders := s.Holders()
	for _, h := range holders {
		until, known := l.until[h]
		if !known { // it has not reported yet
			l.until[h] = now.Add(l.ttl)
			continue
		}
		if now.After(until) {
			commands = append(commands, fsm.PeerGone{Holder: h})
		}
	}
	for h, until := range l.until {
		if now.After(until) && !slices.Contains(holders, h) {
			delete(l.until, h)
		}
	}
	return commands
}
