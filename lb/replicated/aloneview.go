package replicated

import (
	"slices"
	"time"

	"srsx/lb"
	"srsx/lb/group"
)

// A placement that a peer has made alone is nothing but its sessions, and ends with them. Its generation is the
// next one of the log. So it is newer than all that the peer knew, and later commands apply to it.

// Lookup implements lb.Balancer. The balancer's parts use that of the replica, which has only the log.
func (b *Balancer) Lookup(s lb.Stream) (lb.Placement, lb.Origin, bool) {
	if b.config.ServeAlone == nil {
		return b.replica.Lookup(s)
	}

	b.replica.mu.Lock()
	defer b.replica.mu.Unlock()

	return b.routeLocked(s)
}

// routeLocked returns the placement that this peer's clients follow.
func (r *replica) routeLocked(stream lb.Stream) (lb.Placement, lb.Origin, bool) {
	p, o, placed := r.Lookup(stream)
	local := r.sessions[stream]
	isOwn := local != nil && local.isOwn
	own := r.alone.Load()

	switch {
	case own != nil && isOwn:
		o = own.origin(local.origin)
		return r.ownPlacement(stream, local, &o), o, true
	case own != nil && placed:
		own.amend(&p, local)
		return p, own.origin(p.Origin), true
	case isOwn && local.publishers > 0 && p.Generation < local.generation: // until the reconciler has logged it
		if fed, known := r.snapshot.Load().Origin(local.origin); known && fed.State != lb.Down {
			return r.ownPlacement(stream, local, &fed), fed, true
		}
	}

	return p, o, placed
}

func (r *replica) ownPlacement(stream lb.Stream, local *sessions, o *lb.Origin) lb.Placement {
	return lb.Placement{
		Stream: stream, Origin: o.ID, Incarnation: o.Incarnation, Generation: local.generation, PlacedAt: local.since,
		Publishing: local.publishers > 0, Holders: r.onlySelf, Alone: true,
	}
}

// amend applies to a placement of the log what has happened since. local may be nil.
func (own *ownOrigins) amend(p *lb.Placement, local *sessions) {
	isDown := func(id lb.OriginID) bool { return own.origin(id).State == lb.Down }

	p.Copies = slices.DeleteFunc(slices.Clone(p.Copies), func(c lb.Copy) bool { return isDown(c.Origin) })
	if i := slices.IndexFunc(p.Copies, func(c lb.Copy) bool { return c.State == lb.Live }); i >= 0 && isDown(p.Origin) {
		p.Origin = p.Copies[i].Origin
		p.Copies = slices.Delete(p.Copies, i, i+1)
	}

	mayFeed := func(m group.Member) bool {
		holds := slices.ContainsFunc(p.Holders, func(h lb.Holder) bool { return h.Peer == m.ID })
		return holds && m.State == group.Alive && m.ID != own.judge.self.Peer
	}
	hasOtherSource := p.Found() || slices.ContainsFunc(*own.members.Load(), mayFeed)
	isFedElsewhere := p.Publishing && hasOtherSource && !isDown(p.Origin) && !own.ended[p.Stream]

	p.Publishing = isFedElsewhere || (local != nil && local.publishers > 0)
}

// placeAlone counts a publisher on an origin of this peer's choice, and fills in l. It returns the earlier sessions.
func (r *replica) placeAlone(w lb.Want, o lb.Origin, l *lb.Lease) (before sessions) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if s := r.sessions[w.Stream]; s != nil {
		before = *s
	}

	first := sessions{generation: r.snapshot.Load().Sequence() + 1, publishers: 1, since: time.Now()}
	*l = lb.Lease{Placement: r.ownPlacement(w.Stream, &first, &o), Origin: o, Created: true, Publish: true, Movable: w.Movable}

	s := r.countLocked(l)
	s.protocol = w.Protocol
	s.since = first.since

	r.journal.addEvent(lb.Event{At: s.since, Kind: lb.StreamPlaced, Stream: w.Stream, Origin: o.ID, Generation: s.generation, Reason: lb.ErrAlone.Error()})
	r.announceAloneLocked(lb.StreamPublished, w.Stream, s)

	return before
}

// announceAloneLocked reports that a stream's first publisher has come or its last has left, while the log cannot.
func (r *replica) announceAloneLocked(kind lb.EventKind, stream lb.Stream, s *sessions) {
	own := r.alone.Load()
	if own == nil {
		return
	}

	logged, _, _ := r.Lookup(stream)
	if kind == lb.StreamUnpublish && logged.Publishing && time.Since(s.since) > contestTime {
		own.ended[stream] = true
	}

	if p, _, _ := r.routeLocked(stream); p.Publishing == (kind == lb.StreamPublished) {
		r.journal.addEvent(lb.Event{At: time.Now(), Kind: kind, Stream: stream, Origin: s.origin, Generation: s.generation})
	}
}

// ownPlacements returns the placements in use that the log lacks, in no order.
func (r *replica) ownPlacements() (list []lb.Placement) {
	r.mu.Lock()
	defer r.mu.Unlock()

	for stream, s := range r.sessions {
		if !s.isOwn {
			continue
		}

		if p, _, _ := r.routeLocked(stream); p.Alone {
			list = append(list, p)
		}
	}

	return list
}

// addedStreams counts, by origin, the streams of this peer for which the leader has kept no room.
func (r *replica) addedStreams() map[lb.OriginID]int {
	r.mu.Lock()
	defer r.mu.Unlock()

	added := make(map[lb.OriginID]int)
	for stream, s := range r.sessions {
		if logged, _ := r.snapshot.Load().Placement(stream); s.isOwn || (s.publishers > 0 && !logged.Publishing) {
			added[s.origin]++
		}
	}

	return added
}

// List implements lb.Balancer.
func (b *Balancer) List(q lb.ListQuery) (page []lb.Placement, total int) {
	if b.alone.Load() == nil {
		return b.operator.List(q)
	}

	prefix := lb.EscapePrefix(q.Prefix)
	all := slices.DeleteFunc(b.ownPlacements(), func(p lb.Placement) bool { return !p.Stream.HasPrefix(prefix) })

	logged, _ := b.operator.List(lb.ListQuery{Prefix: q.Prefix, Count: b.snapshot.Load().Len()})
	for _, p := range logged {
		if now, _, placed := b.Lookup(p.Stream); placed && !now.Alone {
			all = append(all, now)
		}
	}

	all = slices.DeleteFunc(all, func(p lb.Placement) bool { return q.Origin != "" && p.StateOn(q.Origin) == lb.Absent })
	slices.SortFunc(all, func(a, b lb.Placement) int { return a.Stream.Compare(b.Stream) })
	page = all[min(max(q.Start, 0), len(all)):]

	return page[:min(max(q.Count, 0), len(page))], len(all)
}
