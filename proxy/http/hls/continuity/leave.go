package continuity

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"strings"
	"time"

	"srsx/proxy/origin/fingerprint"
)

// Departure is a planned move of a playlist away from an origin. Until it ends, viewers get the last
// playlist and the next run does not begin, so that [Tracker.Extend] can complete this one.
type Departure struct {
	Run  int
	Next int       // the origin's number of the first segment that no player has seen
	Edge time.Time // when the segment before it ended, roughly
	Last string    // a playlist of just that segment, in the origin's numbers; empty: the viewer has not got it

	// The results, which End applies.
	Arrival  Arrival // the start of the next run, unless another peer has begun that
	IsUndone bool    // the stream stays at its origin, which it may leave later

	playlist *playlist
}

// Arrival says with which segment the next origin's run starts.
type Arrival struct {
	Origin   fingerprint.Full
	Sequence int           // in its own numbers
	Duration time.Duration // of that segment if it was cut, else 0
}

// Leave starts a departure, which the caller must end. It returns nil if the playlist does not come
// from that origin, or has left it before.
func (t *Tracker) Leave(r Request, origin fingerprint.Full) *Departure {
	p := t.lock(&r)
	defer p.mu.Unlock()
	if p.Origin != origin || !p.isOf(r) || p.Relayed || p.leftRuns > p.Run || p.leaving != nil {
		return nil
	}
	p.leftRuns = p.Run + 1
	p.leaving = make(chan struct{})
	return &Departure{Run: p.Run, Next: p.Next - p.Offset, Edge: cmp.Or(p.edge, time.Now()), Last: p.lastSegment(r), playlist: p}
}

// AwaitsRun reports whether a departure has led to an origin, and no request has begun the run there yet.
func (t *Tracker) AwaitsRun(r Request, origin fingerprint.Full) bool {
	p := t.lock(&r)
	defer p.mu.Unlock()

	return p.arrival.Origin == origin && p.isOf(r) && p.leaving == nil
}

// lastSegment returns [Departure.Last]. p.mu is held.
func (p *playlist) lastSegment(r Request) string {
	stored := p.viewOf(r).stored()
	if stored == nil || stored.next() != p.Next || stored.last().Run != p.Run || stored.last().IsGap {
		return ""
	}

	last := stored.last()
	last.Sequence -= p.Offset

	w := *stored
	w.Segments = []segment{last}

	return string(w.render("")[0].Text)
}

// End lets the playlist go on.
func (d *Departure) End() {
	p := d.playlist
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.Run == d.Run {
		p.arrival = d.Arrival
	}
	if d.IsUndone {
		p.leftRuns = d.Run
	}

	close(p.leaving)
	p.leaving = nil
}

// NoteStopover takes the playlist of an origin that the stream has left again before a run began there. If the stream
// returns, that origin still lists those segments, and players have had their media. It may follow End.
func (d *Departure) NoteStopover(origin fingerprint.Full, text string) {
	w := parse(text, origin)
	if w == nil {
		return
	}

	p := d.playlist
	p.mu.Lock()
	defer p.mu.Unlock()

	p.stopover = formerRun{Origin: origin, Next: w.next(), Last: strings.Clone(w.last().name())}
}

// awaitDeparture returns the viewer's last playlist during a departure, and otherwise nil. A viewer
// that has none waits for the end.
func (p *playlist) awaitDeparture(ctx context.Context, r Request) *window {
	p.mu.Lock()
	leaving := p.leaving
	last := p.viewOf(r).stored()
	isSameShow := p.isOf(r)
	if leaving != nil && last != nil && p.isWatched(last) {
		p.watched = time.Now()
	}
	p.mu.Unlock()
	if leaving == nil || !isSameShow {
		return nil
	}
	if last == nil {
		select {
		case <-leaving:
		case <-ctx.Done():
		}
	}
	return last
}

// Extend records a playlist of the origin that is being left, up to the segment with the number last, which gets a
// duration. Each audience gets it whose segments have the same URIs, since those hold no token of another viewer.
func (t *Tracker) Extend(ctx context.Context, r Request, origin fingerprint.Full, text string, last int, duration time.Duration) {
	p := t.find(r.Playlist)
	fresh := parse(text, origin)
	if p == nil || fresh == nil || len(fresh.between(last, last+1)) == 0 {
		return
	}

	fresh.Segments = fresh.between(0, last+1)
	fresh.Trailer = ""
	if s := &fresh.Segments[len(fresh.Segments)-1]; s.Duration() != duration {
		s.SetDuration(duration)
	}

	t.consult(ctx, p, r, func() bool { return true })
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.Origin != origin || !p.isOf(r) || fresh.next()+p.Offset <= p.Start {
		return
	}
	p.noteEdge(fresh, r.Sent)
	fresh = p.apply(fresh)
	p.noteListed(fresh)

	own := p.audienceOf(r)
	for audience, before := range maps.Clone(p.views) {
		mayHaveIt := audience == own || fresh.continues(before.window)
		if mayHaveIt && fresh.next() > before.next() {
			w := *p.join(before.window, fresh, func(s segment) place { return t.placeOf(p, r, before, s) })
			w.Context = before.Context
			t.store(p, audience, &view{window: &w, seen: r.Sent, advanced: r.Sent})
		}
	}
}

// continues reports whether w lists the last segment of before with the same URI and tags.
func (w *window) continues(before *window) bool {
	last := before.last()
	lines := func(s segment) []byte {
		s.Marked = false
		return withContext(s.append(nil), "any")
	}
	same := w.between(last.Sequence, last.Sequence+1)
	return len(same) > 0 && w.Head == before.Head && bytes.Equal(lines(same[0]), lines(last))
}
