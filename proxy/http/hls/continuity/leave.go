package continuity

import (
	"bytes"
	"context"
	"maps"

	"srsx/proxy"
)

// Leave announces a planned move away from an origin, whose run it returns. The next run does not
// begin until done is called, so that [Tracker.Extend] can complete this one. done is nil if the
// playlist does not come from that origin, or if Leave was called before.
func (t *Tracker) Leave(r Request, origin proxy.Fingerprint) (run int, done func()) {
	p := t.find(r.Playlist)
	if p == nil {
		return 0, nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.Origin != origin || p.Relayed || p.leftRuns > p.Run {
		return 0, nil
	}
	p.leftRuns = p.Run + 1
	p.leaving = true
	return p.Run, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.leaving = false
	}
}

// Extend records a playlist of the origin that is being left. Each audience gets it whose segments
// have the same URIs, since those hold no token of another viewer.
func (t *Tracker) Extend(ctx context.Context, r Request, origin proxy.Fingerprint, text []byte) {
	p := t.find(r.Playlist)
	fresh := parse(string(text), origin)
	if p == nil || fresh == nil {
		return
	}
	t.consult(ctx, p, r, func() bool { return true })
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.Origin != origin || fresh.next()+p.Offset <= p.Start {
		return
	}
	p.noteEdge(fresh, r.Sent)
	p.renumber(fresh)
	for audience, before := range maps.Clone(p.views) {
		if fresh.next() > before.next() && (audience == r.Audience || fresh.continues(before.window)) {
			w := *fresh
			w.Context = before.Context
			p.join(before.window, &w, t.config.IsUp)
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
