package continuity

import (
	"slices"
	"time"

	"srsx/lb"
)

// overlap is how much of an old origin's playlist the next origin has too, after a planned move. A handoff finds the
// exact frame, but it needs viewers.
const overlap = 3 * time.Second

// unseenMoves is what has happened to a playlist while no living peer has served it.
type unseenMoves struct {
	last      move       // zero: it is not recorded
	first     int        // the origin's number of the first segment since then
	visits    []*view    // the playlists that the last origins still have, in the order of the moves
	neighbour *neighbour // may be nil
	lead      lead
	limit     int // a number that no dead peer has used
}

// findUnseen returns nil if viewers have seen each move. isReady is false while an origin may list only what it has
// from an earlier visit. p.deciding is held.
func (t *Tracker) findUnseen(p *playlist, r *Request, fresh *view, read Reader) (u *unseenMoves, isReady bool) {
	beside := t.neighbourOf(r, fresh)

	p.mu.Lock()
	u, moves, isReady := t.missedMoves(p, r, fresh, beside)
	p.mu.Unlock()

	if u == nil || !isReady {
		return nil, isReady
	}

	// Only a ladder needs the old numbers, once the new origin has filled its playlist.
	isWhole := durationOf(fresh.Segments)+fresh.targets(3)+maxSilence > time.Since(u.last.At)
	if isWhole || (u.first < fresh.first() && r.Master != r.Stream) {
		u.visits = t.readVisits(moves, fresh.server, read)
	}

	// A join would cost all renditions a discontinuity, which only a long window is worth.
	isLong := func(v *view) bool { return durationOf(v.Segments) > KeptWindow+v.targets(2) }
	if beside != nil && !slices.ContainsFunc(u.visits, isLong) {
		u.visits = nil
	}

	return u, true
}

// missedMoves is the part of findUnseen that needs p.mu.
func (t *Tracker) missedMoves(p *playlist, r *Request, fresh *view, beside *neighbour) (u *unseenMoves, moves []move, isReady bool) {
	if fresh.isRelayed() || time.Since(p.watched) < fresh.targets(3) {
		return nil, nil, true
	}

	if n, ok := p.recorded.lead.inherited(&p.numbering, r, fresh); ok {
		t.learn(p, n)
	}
	if p.Next > 0 && !p.isOf(*r) {
		return nil, nil, true
	}

	all, _ := readRow[[]move](t.config.Records, movesTable, r.Stream)
	moves = p.movesSince(all, r, fresh.server)
	u = &unseenMoves{lead: p.recorded.lead, neighbour: beside, first: fresh.firstWithMedia()}

	if len(moves) == 0 && !p.hasChanged(r, fresh) {
		if beside == nil || !t.hasMoves(beside.stream) || !beside.hasDrifted(&p.numbering, fresh) {
			u = nil
		}

		return u, nil, true
	}

	// Requests may only have waited for a hung origin.
	isPlanned := len(moves) > 0 && moves[0].IsPlanned
	isHandedOff := p.arrival.Origin == fresh.last().Origin && len(moves) <= 1
	if (beside == nil || !isPlanned) && (isHandedOff || p.isWatched(fresh.window)) {
		return nil, nil, true
	}

	if len(moves) > 0 {
		u.last = moves[len(moves)-1]
	}
	if knowsLast := t.config.Group.IsSingle() && !p.seen.IsZero(); !knowsLast {
		u.limit = p.Forecast.limit(time.Now())
	}

	u.first, isReady = p.firstSince(u.last.At, fresh, all)

	return u, moves, isReady
}

func (t *Tracker) hasMoves(stream lb.Stream) bool {
	moves, _ := readRow[[]move](t.config.Records, movesTable, stream)

	return len(moves) > 0
}

// isWatched reports whether a living peer knows the last number that players have seen.
func (p *playlist) isWatched(w *window) bool { return time.Since(p.watched) < w.targets(3)+maxSilence }

// movesSince returns the moves of a request's show that lead from the present run to an origin.
func (p *playlist) movesSince(all []move, r *Request, to lb.OriginID) []move {
	first := slices.IndexFunc(all, func(m move) bool {
		isLater := m.At.After(p.watched) && m.At.After(p.Forecast.At) && m.At.After(r.Show.Began())
		return isLater && (p.Next == 0 || m.From == p.Server)
	})
	if first < 0 || all[len(all)-1].To != to {
		return nil
	}

	return all[first:]
}

// firstSince returns the number of the first segment that an origin has written since a move. It may be no longer
// listed. at is zero if the time is not known. Origins keep the segments of an earlier visit, and mark the next one.
func (p *playlist) firstSince(at time.Time, fresh *view, all []move) (first int, isReady bool) {
	hasReturned := p.Server == fresh.server || slices.ContainsFunc(all, func(m move) bool { return m.From == fresh.server })
	elapsed := time.Since(at)
	byTime := max(fresh.firstAfter(at), fresh.firstWithMedia())

	isYoung := at.IsZero() || elapsed < fresh.targets(3)+maxSilence
	if isYoung && hasReturned && !fresh.ended() {
		if p.firstLook == 0 {
			p.firstLook = fresh.next()
		}

		first = fresh.lastMarked()
		listed := durationOf(fresh.between(first, fresh.next()))
		hasGrownSince := elapsed > 3*fresh.pace() && (elapsed-listed).Abs() < 2*fresh.pace()

		return first, hasGrownSince || p.firstLook != fresh.next()
	}

	for _, s := range slices.Backward(fresh.between(byTime-3, byTime+4)) {
		if s.Marked && (hasReturned || byTime > fresh.first()) {
			return s.Sequence, true
		}
	}

	if at.IsZero() || byTime > fresh.first() || fresh.hasStart() {
		return byTime, true
	}

	// The playlist has slid on. Most origins have begun at 0.
	written := int(elapsed/fresh.pace())*11/10 + 3

	return min(max(fresh.next()-written, 0), fresh.first()-1), true
}

// readVisits goes back through planned moves, as far as the origins have a playlist of just one visit.
func (t *Tracker) readVisits(moves []move, present lb.OriginID, read Reader) (visits []*view) {
	servers := []lb.OriginID{present}
	for _, m := range slices.Backward(moves) {
		if !m.IsPlanned || m.To != servers[len(servers)-1] || slices.Contains(servers, m.From) {
			break
		}

		v := t.readOld(m.From, read)
		if v == nil {
			break
		}

		servers = append(servers, m.From)
		visits = slices.Insert(visits, 0, v)
	}

	return visits
}

// replay returns the numbering that viewers would have caused, or a close one. It is n if no player can tell.
func (u *unseenMoves) replay(n numbering, r *Request, fresh *view) numbering {
	isUnknown := n.Next == 0
	if isUnknown && len(u.visits) == 0 && u.neighbour == nil && u.first <= fresh.firstWithMedia() {
		return n
	}

	if isUnknown {
		n.Show = r.Show
	}

	var last *window
	for _, visit := range u.visits {
		n, last = u.replayVisit(n, last, visit, min(overlap, durationOf(fresh.between(u.first, fresh.next()))))
	}

	if last == nil && u.neighbour != nil {
		return u.neighbour.beside(n, fresh, u.first)
	}

	ended := n.ending(last, last != nil)
	if last == nil {
		n.Next = max(n.Next, u.limit, u.first)
	}

	n.LastDiscontinuity = max(n.LastDiscontinuity, u.lead.FirstDiscontinuity-1)

	next := n.restart(fresh, u.first, ended)
	if listed := u.last.At.Add(fresh.pace()); !u.last.At.IsZero() && listed.Before(next.Began) {
		next.Began = listed
	}

	return next
}

// replayVisit adds an old origin's playlist without its last period. before is that of the visit before, or nil.
func (u *unseenMoves) replayVisit(n numbering, before *window, visit *view, period time.Duration) (_ numbering, last *window) {
	first := visit.lastMarked()
	end := max(visit.startOfLast(period-visit.pace()/10, visit.next()), first+1)

	isPresentRun := before == nil && n.Server == visit.server && visit.next()+n.Offset >= n.Next && end+n.Offset > n.Start

	switch {
	case n.Next == 0:
		n = n.at(visit)
	case isPresentRun:
		end = max(end, n.Next-n.Offset)
	default:
		isJoined := before != nil && (first > visit.first() || visit.hasStart())
		ended := n.ending(before, isJoined)
		if before == nil {
			n.Next = max(n.Next, u.limit)
		}

		n = n.restart(visit, first, ended)
	}

	visit.Segments = visit.between(0, end)
	last = n.apply(visit.window)
	n.noteListed(last)

	return n, last
}
