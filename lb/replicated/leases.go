package replicated

import (
	"strconv"
	"sync"
	"time"

	"srsx/fsm"
	"srsx/lb/group"
)

// leases is the leader's record of which holders are alive.
type leases struct {
	ttl time.Duration

	mu     sync.Mutex
	runs   *group.Reports[bool]       // true for each runID with a lease
	latest *group.Reports[fsm.Holder] // the run of each peer that has reported last
}

func newLeases(ttl time.Duration) *leases {
	now := time.Now()

	return &leases{ttl: ttl, runs: group.NewReports[bool](now), latest: group.NewReports[fsm.Holder](now)}
}

func runID(h fsm.Holder) string { return h.Peer + "/" + strconv.FormatUint(h.Epoch, 10) }

// reset grants a lease to every holder in s, with extra time to find the new leader.
func (l *leases) reset(s *fsm.State, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()

	for _, h := range s.Holders() {
		l.runs.Hear(runID(h), true, now.Add(l.ttl+defaultLeaseTTL))
	}
}

// renew extends a lease and ends those of the peer's earlier runs: a data directory has only one process.
func (l *leases) renew(h fsm.Holder, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.runs.Hear(runID(h), true, now.Add(l.ttl))
	l.latest.Hear(h.Peer, h, now.Add(l.ttl))
}

// due returns a PeerGone for every holder whose lease has ended.
func (l *leases) due(s *fsm.State, now time.Time) (commands []fsm.Command) {
	l.mu.Lock()
	defer l.mu.Unlock()

	for _, h := range s.Holders() {
		id := runID(h)
		if !l.runs.Of(id) { // it has not reported yet
			l.runs.Hear(id, true, now.Add(l.ttl))
			continue
		}

		hasSuccessor := l.latest.Of(h.Peer).Epoch > h.Epoch
		if hasSuccessor || l.runs.Silence(id, now) > 0 {
			commands = append(commands, fsm.PeerGone{Holder: h})
		}
	}

	if len(commands) == 0 { // or a failed proposal would give its holders new leases
		l.runs.Forget(now, 0)
		l.latest.Forget(now, 0)
	}

	return commands
}
