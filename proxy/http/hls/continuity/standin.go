package continuity

import (
	"cmp"
	"context"
	"time"

	"srsx/proxy/http/hls/link"
	"srsx/proxy/origin/fingerprint"
)

// Missing returns the last playlist in place of one that an origin does not have yet; origin is zero if none
// is reachable. It returns nil if the stream has ended: it was on that origin all along, and is not published.
func (t *Tracker) Missing(ctx context.Context, r Request, origin fingerprint.Full) []link.Section {
	r.Asked = cmp.Or(origin, r.Asked)

	p := t.find(r.Playlist)
	if p == nil && !t.config.Group.IsSingle() {
		p = t.add(r.Playlist)
	}
	if p == nil {
		return nil
	}
	t.consult(ctx, p, r, func() bool {
		v := p.viewOf(r)
		if v == nil { // names that do not exist must not use up the questions
			return time.Since(p.asked) > time.Second && t.questions.Tokens() > questionBurst/2
		}
		hasFailedBefore := v.failed && v.failedAt == origin
		return v.last().Origin != origin && !hasFailedBefore
	})
	p.mu.Lock()
	defer p.mu.Unlock()
	v := p.viewOf(r)
	switch {
	case v == nil || !p.isOf(r) || !t.mayStandIn(v, r):
		return nil
	case v.failed || v.last().Origin != origin:
		v.failed = true
		v.failedAt = origin
	case r.Published:
		v.dropped = true
	default:
		return nil
	}
	if !t.holds(v) {
		return nil
	}
	if p.isWatched(v.window) {
		p.watched = time.Now()
	}

	if v.Context && r.Context == "" {
		// SRS answers a new viewer with a master that leads to a context.
		uri := r.Path + "?" + link.JoinQuery(r.Query, link.ContextParam+"="+link.NewContext())
		text := "#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=1,AVERAGE-BANDWIDTH=1\n" + uri + "\n"
		return []link.Section{{Text: []byte(text), Origin: origin}}
	}
	if last := v.last(); last.Run == 0 && len(p.Marks) == 0 && v.skipped == 0 && v.text != "" {
		return []link.Section{{Text: withContext([]byte(v.text), r.Context), Origin: last.Origin}}
	}
	return v.render(r.Context)
}

// mayStandIn reports whether a viewer may get a last playlist, which others of its audience have got too. The
// answer of a living origin may be a refusal. So it stands, unless that origin has just accepted this very viewer.
// p.mu is held.
func (t *Tracker) mayStandIn(v *view, r Request) bool {
	writer := v.last().Origin
	v.wasDown = v.wasDown || !t.config.IsUp(writer)

	isAway := v.wasDown || r.Asked != writer
	isPull := !r.Client.IsValid()

	return isAway || isPull || v.seen.Sub(r.Listed) < v.targets(3)
}

// holds reports whether a playlist may still stand in for a missing one.
func (t *Tracker) holds(v *view) bool {
	return !v.ended() && t.isRecent(v)
}

// isRecent reports whether a playlist may still have viewers. The segments of an older one are not live.
func (t *Tracker) isRecent(v *view) bool {
	return time.Since(v.seen) <= max(t.config.Hold, v.targets(3))
}

// HasLast reports whether a request's audience has a last playlist that could stand in, also if this viewer may not get it.
func (t *Tracker) HasLast(r Request) bool {
	p := t.lock(&r)
	defer p.mu.Unlock()

	v := p.viewOf(r)

	return v != nil && p.isOf(r) && t.holds(v)
}

// Expects reports whether an origin is about to continue a playlist of which this peer has no version.
func (t *Tracker) Expects(r Request, origin fingerprint.Full) bool {
	p := t.lock(&r)
	defer p.mu.Unlock()

	if p.Next == 0 {
		t.readRecord(p, &r)
		t.learn(p, p.recorded.own)
	}
	if p.missed.IsZero() {
		p.missed = time.Now()
	}

	hasMoved := p.Next > 0 && p.Origin != origin && !p.Relayed && p.isOf(r) && len(p.views) == 0
	isComing := r.Published || (hasMoved && !t.config.IsUp(p.Origin))

	return (hasMoved || p.isEarly) && isComing && time.Since(p.missed) < t.config.Hold
}
