package continuity

import (
	"context"
	"time"

	"srsx/proxy/origin/fingerprint"
)

// maxSilence is how long a hung origin can keep all requests of a playlist waiting.
const maxSilence = 10 * time.Second

// settle gives a playlist the numbers for an origin's response. They come from the record. If that lacks them, this peer
// proposes them. It reports false if the response has nothing that follows the last playlist yet.
func (t *Tracker) settle(ctx context.Context, p *playlist, r *Request, fresh *view, read Reader) bool {
	if t.isSettled(p, r, fresh) {
		return true
	}

	t.consult(ctx, p, *r, func() bool { return true })

	p.deciding.Lock()
	defer p.deciding.Unlock()

	unseen, isReady := t.findUnseen(p, r, fresh, read)
	if !isReady {
		return false
	}

	p.mu.Lock()
	next, isChanged := p.propose(r, fresh, unseen)
	of := Request{Stream: r.Stream, Master: p.recorded.master, Playlist: r.Playlist}
	p.mu.Unlock()

	if isChanged {
		next = t.write(ctx, of, next)
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	if isChanged {
		t.learn(p, next)
	}
	if !p.hasChanged(r, fresh) {
		p.watched = time.Now()
	}

	return true
}

// isSettled is true for nearly all requests.
func (t *Tracker) isSettled(p *playlist, r *Request, fresh *view) bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	if !fresh.isRelayed() {
		t.readRecord(p, r)
	}

	// This peer may still read the old origin of a stream that origins make themselves.
	if own := &p.recorded.own; own.Origin == fresh.last().Origin || p.Next == 0 || p.hasChanged(r, fresh) {
		t.learn(p, *own)
	}

	v := p.viewOf(*r)
	isOfFormerRun := v != nil && v.next() < p.Start
	if isOfFormerRun || time.Since(p.seen) > fresh.targets(3) || p.hasChanged(r, fresh) {
		return false
	}

	_, needsMarks := p.withMarks(p.numbering, r, fresh)

	return !needsMarks
}

// propose returns the next numbering, if the playlist needs one. unseen may be nil. p.mu is held.
func (p *playlist) propose(r *Request, fresh *view, unseen *unseenMoves) (next numbering, isChanged bool) {
	isNewShow := !p.isOf(*r) && p.Next > 0
	mustWait := !isNewShow && (p.isLate(*r, fresh.last().Origin) || p.leaving != nil)
	if mustWait || r.Show.Precedes(p.Show) {
		return next, false
	}

	before := p.viewOf(*r).stored()
	next = p.numbering

	switch {
	case isNewShow:
		next = p.startShow(fresh, r.Show)
	case unseen != nil:
		next = unseen.replay(next, r, fresh)
	case p.hasChanged(r, fresh):
		first := p.firstOfRun(fresh.window, before, fresh.server)
		if p.isOnlyRecorded() {
			next.Next = max(p.Next, p.Forecast.limit(time.Now()))
		}

		next = next.restart(fresh, first, p.ending(before, p.leftRuns > p.Run))
		if p.arrival.Origin == next.Origin && p.arrival.Sequence == first {
			next.FirstDuration = p.arrival.Duration
		}
	}

	if next.Start-next.Offset >= fresh.next() {
		return next, false
	}
	if next.Run > p.Run {
		return next, true
	}

	return p.withMarks(next, r, fresh)
}

// isOnlyRecorded reports whether no living peer has served the present run. A dead one may have used further numbers.
func (p *playlist) isOnlyRecorded() bool {
	return p.seen.Before(p.Began) && p.Next == p.recorded.own.Next
}

func (p *playlist) withMarks(n numbering, r *Request, fresh *view) (_ numbering, isNeeded bool) {
	if p.recorded.lead.Run == 0 {
		return n, false
	}

	return p.recorded.lead.withMarks(n, r, fresh)
}

// learn takes what another numbering of the playlist knows more, and reports whether that has later segments.
// p.mu is held.
func (t *Tracker) learn(p *playlist, other numbering) (isAhead bool) {
	isAhead = other.isAhead(&p.numbering)

	if p.Next > 0 && p.isSameRun(&other) {
		p.merge(&other)
	} else if isAhead {
		if other.Run > p.Run {
			p.began = time.Now().Add(-max(time.Since(other.Began), 0)) // the other peer's clock may be ahead
			p.arrival = Arrival{}
		}

		t.enterShow(p, other.Show)
		p.numbering = other
		p.edge = other.Began
		p.watched = other.Began
	}

	return isAhead
}

// hasChanged reports whether a response is not of the present run.
func (p *playlist) hasChanged(r *Request, fresh *view) bool {
	return p.Next > 0 && (!p.isOf(*r) || p.hasMoved(fresh) || p.hasRestarted(*r, fresh))
}

func (p *playlist) hasMoved(fresh *view) bool {
	isBetweenPeers := p.Relayed && fresh.isRelayed()
	return p.Next > 0 && fresh.last().Origin != p.Origin && !isBetweenPeers
}

// isLate reports whether the former origin answers a request from the time of the move. A peer
// may hear of a move a moment after the others.
func (p *playlist) isLate(r Request, origin fingerprint.Full) bool {
	const lag = 250 * time.Millisecond
	return len(p.Former) > 0 && origin == p.Former[0].Origin && r.Sent.Before(p.began.Add(lag))
}

// hasRestarted reports whether the origin's numbers went back. A late response or a lagging cache
// does not count.
func (p *playlist) hasRestarted(r Request, fresh *view) bool {
	next := fresh.next() + p.Offset
	before := p.viewOf(r)
	if next <= p.Start {
		return true
	}
	if before == nil || r.Sent.Before(before.advanced) {
		return false
	}
	if p.hasForgottenRun(before.window, fresh.window) && fresh.indexOf(before.last()) >= 0 {
		return true
	}
	if next >= before.next() {
		// MediaMTX starts again at 0 under new names, and may have reached the old number by now.
		last := before.last()
		return fresh.first() == 0 && last.Run == p.Run && fresh.renames(last.Sequence-p.Offset, last.name())
	}
	const maxLag = 2 // segments
	lags := before.next()-next <= maxLag && time.Since(before.advanced) < before.targets(3)
	isFromZero := fresh.first() == 0 && !p.Relayed
	return !lags || isFromZero
}
