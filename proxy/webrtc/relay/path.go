package relay

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/pion/stun/v4"

	"srsx/proxy/transport/datagram"
)

// path is a source that has sent a check with the flow's password.
type path struct {
	source

	flow     *flow
	lastSeen atomic.Int64 // by Relay.clock
}

// send queues a datagram. Delivery is best effort.
func (p *path) send(b []byte, out *datagram.Sender) {
	if p.conn != nil {
		p.conn.queue(b)
		return
	}
	out.Queue(p.socket, b, p.way)
}

func (p *path) idleFor(now int64, d time.Duration) bool {
	return now-p.lastSeen.Load() > int64(d)
}

func (p *path) close() {
	if p.conn != nil {
		_ = p.conn.Close()
	}
}

// addPath returns nil if the flow is closed.
func (r *Relay) addPath(f *flow, from source) *path {
	p := &path{flow: f, source: from}
	p.lastSeen.Store(r.clock.Load())
	r.mu.Lock()
	if previous := r.paths[p.way]; previous != nil && p.socket != nil {
		previous.flow.removePath(previous) // the client reuses its port for another session
	}
	f.mu.Lock()
	closed := f.closed
	var evicted *path
	if !closed {
		if f.needsSession { // only now is the client's address known
			f.needsSession = false
			defer r.spawn(f.hold)
		}
		evicted = f.appendPathLocked(p)
		if p.socket != nil {
			r.paths[p.way] = p
		}
		if evicted != nil {
			r.forgetPathLocked(evicted)
		}
	}
	f.mu.Unlock()
	r.mu.Unlock()
	if evicted != nil {
		evicted.close()
	}
	if closed {
		return nil
	}
	return p
}

// appendPathLocked adds a path. At the limit it evicts the idlest path that is not selected.
func (f *flow) appendPathLocked(p *path) (evicted *path) {
	paths := append(slices.Clone(f.paths), p)
	if len(paths) > maxPaths {
		at := -1
		for i, other := range paths[:maxPaths] {
			if other != f.selected.Load() && (at < 0 || other.lastSeen.Load() < paths[at].lastSeen.Load()) {
				at = i
			}
		}
		evicted = paths[at]
		paths = slices.Delete(paths, at, at+1)
		f.forgetLocked(evicted)
	}
	f.paths = paths
	return evicted
}

func (r *Relay) forgetPathLocked(p *path) {
	if r.paths[p.way] == p {
		delete(r.paths, p.way)
	}
}

// removePath removes p from the flow, but not from Relay.paths.
func (f *flow) removePath(p *path) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.paths = slices.DeleteFunc(slices.Clone(f.paths), func(other *path) bool { return other == p })
	f.forgetLocked(p)
}

// forgetLocked stops sending on p.
func (f *flow) forgetLocked(p *path) {
	for i := range f.transactions {
		if f.transactions[i].path == p {
			f.transactions[i].path = nil
		}
	}
	if f.selected.Load() != p {
		return
	}
	// Use the most recently active path until the client nominates again.
	var best *path
	for _, other := range f.paths {
		if best == nil || other.lastSeen.Load() > best.lastSeen.Load() {
			best = other
		}
	}
	f.selected.Store(best)
	f.nominated = false
}

func (r *Relay) dropPath(p *path) {
	r.mu.Lock()
	r.forgetPathLocked(p)
	p.flow.removePath(p)
	r.mu.Unlock()
	p.close()
}

// trackCheck records an authenticated check and may select its path. It returns false for a replay.
func (f *flow) trackCheck(p *path, m *stunMessage) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	at := -1
	for i := range f.transactions {
		if t := &f.transactions[i]; t.path != nil && t.id == m.TransactionID {
			if t.path != p {
				return false
			}
			at = i
		}
	}
	if at < 0 {
		at = f.next
		f.next = (f.next + 1) % maxTransactions
	}
	f.transactions[at] = transaction{m.TransactionID, p}
	if m.Contains(stun.AttrUseCandidate) {
		f.selected.Store(p)
		f.nominated = true
	} else if previous := f.selected.Load(); previous == nil || previous.idleFor(f.relay.clock.Load(), checkSilence) {
		f.selected.Store(p)
	}
	return true
}

// followMedia may select the path on which media arrived: a client sends on its chosen pair.
func (f *flow) followMedia(p *path) {
	f.mu.Lock()
	defer f.mu.Unlock()
	previous := f.selected.Load()
	if previous == nil || !f.nominated || previous.idleFor(f.relay.clock.Load(), mediaSilence) {
		f.selected.Store(p)
	}
}

// takeTransaction completes a check and returns its path, or nil if the check is unknown.
func (f *flow) takeTransaction(id transactionID) *path {
	f.mu.Lock()
	defer f.mu.Unlock()
	for i := range f.transactions {
		if t := &f.transactions[i]; t.path != nil && t.id == id {
			p := t.path
			t.path = nil
			return p
		}
	}
	return nil
}
