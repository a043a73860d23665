package relay

import (
	"time"
)

// sweep expires idle state and reports byte counts.
func (r *Relay) sweep(now time.Time) {
	nano := now.UnixNano()
	for _, f := range r.all() {
		f.sweep(nano)
	}
	r.removePending(func(e *pendingSession) (bool, error) { return now.After(e.until), errNoMedia })
	r.mu.Lock()
	defer r.mu.Unlock()
	for id, until := range r.ended {
		if now.After(until) {
			delete(r.ended, id)
		}
	}
}

func (f *flow) sweep(now int64) {
	f.mu.Lock()
	session := f.session
	var idle []*path
	for _, p := range f.paths {
		if p.idleFor(now, pathTimeout) {
			idle = append(idle, p)
		}
	}
	f.mu.Unlock()
	for _, p := range idle {
		f.relay.dropPath(p)
	}
	if session != nil {
		f.report(session)
	}
	alertAt := f.alertAt.Load()
	switch {
	case alertAt != 0 && now-alertAt > int64(alertGrace):
		f.end(nil)
	case now-f.lastSeen.Load() > int64(f.relay.config.IdleTime):
		f.end(errIdle)
	default:
	}
}

func (r *Relay) dropPath(p *path) {
	r.mu.Lock()
	r.forgetPathLocked(p)
	p.flow.removePath(p)
	r.mu.Unlock()
	p.close()
}
