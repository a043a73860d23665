package relay

import (
	"errors"
	"math"
	"sync"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy"
	"srsx/proxy/panics"
)

const (
	minHoldRetry = 250 * time.Millisecond
	maxHoldRetry = 5 * time.Second
	maxHolding   = 64 // concurrent attempts

	// strayTimeout is how long a player may have neither a session nor media.
	strayTimeout = 6 * time.Second
)

// hold opens a session for a flow that was signalled at another peer or before a restart. The
// session holds the stream and makes the flow visible to operators. Only guarded media waits for it.
func (f *flow) hold() {
	defer panics.Recover(f.abort)

	r := f.relay
	backoff := jobs.Backoff{Min: minHoldRetry, Max: maxHoldRetry}

	for !f.tryHold() {
		select {
		case <-f.done:
			return
		case <-r.ctx.Done():
			return
		case <-time.After(backoff.Next()):
		}
	}
}

// tryHold returns false if it should be retried.
func (f *flow) tryHold() bool {
	r := f.relay
	select {
	case r.holding <- struct{}{}:
		defer func() { <-r.holding }()
	case <-f.done:
		return true
	}
	t := f.currentTicket()
	if t.Stream.IsZero() {
		f.completeTicket(t)
	}
	f.completeGrant()

	request, ok := f.request()
	if !ok {
		return false
	}
	if p, _, placed := r.config.Finder.Lookup(request.Stream); !placed || p.StateOn(t.Origin) == lb.Absent {
		return false // acquiring would place the stream, perhaps on another origin
	}
	session, err := r.config.Opener.Open(r.ctx, request)
	switch {
	case err == nil:
	case errors.Is(err, lb.ErrLimit), errors.Is(err, proxy.ErrShutdown):
		f.end(err)
		return true
	default:
		return false
	}
	if session.Origin().ID != t.Origin {
		// The stream has moved. Keep relaying, but hold nothing.
		session.End(nil)
		return true
	}
	f.adopt(session)
	return true
}

// withholdsMedia reports whether the flow has ended, or is a player that the router has yet to admit. Origins keep their
// players from one show to the next, and only a session is checked for that.
func (f *flow) withholdsMedia() bool {
	select {
	case <-f.done: // a datagram may have waited since before the end
		return true
	default:
	}

	guards := f.relay.config.GuardsPlaying

	return f.isStray.Load() && guards != nil && guards()
}

// endIfStranded ends a player without a session whose media has stopped, so that it connects again. Its stream may be at
// another origin by now. Only the sweep calls it.
func (f *flow) endIfStranded(now int64) {
	if sent := f.bytesOut.Load(); sent != f.strayBytes {
		f.strayBytes = sent
		f.strayMediaAt = now
	}

	if f.isStray.Load() && now-f.strayMediaAt > int64(strayTimeout) {
		t := f.currentTicket()
		f.relay.config.Log.Info("WebRTC media ended", "kind", t.Kind, "origin", t.Origin, "reason", "the viewer has neither a session nor media")
		f.relay.endLocal(t.ID)
	}
}

// completeTicket fills in what a ufrag omits: from a peer, or else from the placements.
func (f *flow) completeTicket(t Ticket) {
	r := f.relay
	key := r.config.Key()
	route, _, routed := key.Read([]byte(t.Ufrag), time.Now())
	if routed {
		t.Stream = r.streams.find(streamKey{t.Origin, route.Stream})
	}
	if routed && t.Stream.IsZero() {
		t.Grant = r.grantOf(t, route)
		t.Stream = t.Grant.Stream
	}

	full, ok := r.lookup(r.ctx, t.Ufrag, Home{Stream: t.Stream})
	if !ok && !t.Stream.IsZero() { // the signalling peer's hold may not be committed yet
		full, ok = r.lookup(r.ctx, t.Ufrag, Home{})
	}
	if !ok || full.Origin != t.Origin {
		if !routed {
			return
		}
		full = t
	}

	// The flow stays the session that was opened. Its ufrag and origin are equal already.
	full.ID = t.ID
	full.Password = t.Password
	full.Incarnation = t.Incarnation

	f.mu.Lock()
	defer f.mu.Unlock()
	f.ticket = full
}

// streamKey is as much of a placement as fits into a ufrag.
type streamKey struct {
	origin lb.OriginID
	hash   StreamHash
}

// streamFinder searches the placements of origins for stream hashes. Concurrent searches share one scan.
type streamFinder struct {
	list     func(lb.ListQuery) ([]lb.Placement, int)
	scanning sync.Mutex // held during a scan, while the next batch fills

	mu   sync.Mutex
	next *streamBatch // guarded by mu
}

type streamBatch struct {
	once    sync.Once
	streams map[streamKey]lb.Stream
}

// find returns the zero stream if there is no match.
func (s *streamFinder) find(key streamKey) lb.Stream {
	s.mu.Lock()
	if s.next == nil {
		s.next = &streamBatch{streams: make(map[streamKey]lb.Stream)}
	}
	batch := s.next
	batch.streams[key] = lb.Stream{}
	s.mu.Unlock()
	batch.once.Do(func() { s.scan(batch) })
	return batch.streams[key]
}

func (s *streamFinder) scan(batch *streamBatch) {
	s.scanning.Lock()
	defer s.scanning.Unlock()
	s.mu.Lock()
	s.next = nil
	s.mu.Unlock()
	origins := make(map[lb.OriginID]bool)
	for key := range batch.streams {
		origins[key.origin] = true
	}
	for origin := range origins {
		placements, _ := s.list(lb.ListQuery{Origin: origin, Count: math.MaxInt32}) // with its copies
		for _, p := range placements {
			key := streamKey{origin, HashStream(p.Stream)}
			if _, wanted := batch.streams[key]; wanted {
				batch.streams[key] = p.Stream
			}
		}
	}
}
