package hls

import (
	"bytes"
	"context"
	"sync"
	"time"

	"srsx/lb"
	"srsx/proxy/http/hls/continuity"
	"srsx/proxy/http/hls/seam"
	"srsx/proxy/origin/mediamtx"
	"srsx/proxy/panics"
)

const (
	handoffPoll = 200 * time.Millisecond
	minHandoff  = 20 * time.Second // for the next origin's first segment; see patience
	// A player stays about three segments behind the end (RFC 8216 section 6.3.3).
	segmentsBehind = 3
)

// handoff takes a playlist from one origin to the next in a planned move.
//
// Both origins get the stream for a while. The handoff reads their playlists and segments until it
// finds a key frame in both (package seam). The old origin's part ends before that frame, and the
// next one's starts with it. Until then the tracker serves the last playlist.
//
// The handoff also saves the segments that players have yet to fetch. The old origin may be restarted
// at once, and MediaMTX drops its segments when the publisher leaves.
type handoff struct {
	source

	server    *Server
	departure *continuity.Departure
	old       *recording
	listed    int // segments of old that the tracker has
}

// startHandoff starts the handoff of a playlist when its stream moves, unless another session has
// done so.
func (s *Server) startHandoff(of source, from lb.Origin) { s.runHandoff(of, from, 0) }

// catchUp starts the handoff of a move that no session has seen begin, as after a hot restart. The
// old origin's newest segment may reach beyond the seam by now.
func (s *Server) catchUp(of source) {
	placement, _, _ := s.config.Finder.Lookup(of.tracked.Stream)
	for _, c := range placement.Copies {
		from, known := s.config.Finder.Origin(c.Origin)
		if known && c.State == lb.Leaving {
			s.runHandoff(of, from.Origin, 1)
		}
	}
}

// runHandoff starts a handoff that lists the old origin's segments at once, except the newest withheld.
func (s *Server) runHandoff(of source, from lb.Origin, withheld int) {
	if mediamtx.HasSession(of.url.RawQuery) {
		return // the next origin does not know it, and the old one's segments are private
	}
	departure := s.playlists.Leave(of.tracked, fingerprintOf(from))
	if departure == nil {
		return
	}
	of.url.RawQuery = without(of.url.RawQuery, directivePrefix)
	h := &handoff{source: of, server: s, departure: departure}
	h.old = &recording{reader: originReader{source: of, server: s, origin: from, run: departure.Run}}
	go func() {
		defer panics.Recover(nil) // the playlist continues as after a failover
		ctx, cancel := context.WithCancel(s.ctx)
		defer cancel()
		var tasks sync.WaitGroup
		defer tasks.Wait()
		defer departure.End()
		l, _ := h.old.reader.list(ctx, s.config.Client.Timeout)
		if l == nil {
			return
		}
		defer h.old.close()
		h.begin(ctx, l, withheld)
		tasks.Go(func() { h.old.reader.saveRecent(ctx, l, h.old.first) })
		h.follow(ctx)
	}()
}

// begin lists the segments that end before the move, and records the old origin from the last of them on.
func (h *handoff) begin(ctx context.Context, l *listing, withheld int) {
	last := max(l.Next.Segment-withheld, h.departure.Next) - 1
	last = min(max(last, l.Segments[0].Sequence), l.Next.Segment-1)
	h.old.add(ctx, l, last)
	age := time.Since(h.departure.Edge)
	for _, s := range l.Segments {
		if s.Sequence >= h.departure.Next {
			age -= s.Duration()
		}
	}
	h.old.end = time.Now().Add(-max(age, 0))
	h.list(ctx, h.old.segments()[:1])
}

// follow joins the old origin to the stream's primary, which may change again meanwhile.
func (h *handoff) follow(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, h.patience())
	defer cancel()
	for {
		_, primary, placed := h.server.config.Finder.Lookup(h.tracked.Stream)
		if !placed || primary.ID == h.old.reader.origin.ID {
			h.departure.Cancel()
			return
		}
		done := h.join(ctx, primary)
		if done {
			return
		}
	}
}

// patience is shorter than the time for which the tracker serves the last playlist.
func (h *handoff) patience() time.Duration {
	const startup = 5 * time.Second // an origin may probe the stream first
	return max(minHandoff, 2*h.old.listing.Target+startup)
}

// join reads both origins until it has the seam. It reports false if to stops being the primary.
func (h *handoff) join(ctx context.Context, to lb.Origin) (done bool) {
	next := &recording{reader: originReader{source: h.source, server: h.server, origin: to, run: h.departure.Run + 1}}
	defer next.close()
	polling, stop := context.WithCancel(ctx)
	defer stop()
	oldChanges := h.old.reader.watch(polling, h.old.listing)
	nextChanges := next.reader.watch(polling, nil)
	check := time.NewTicker(handoffPoll)
	defer check.Stop()
	silence := h.old.listing.Target + time.Second
	stopped := time.NewTimer(silence)
	defer stopped.Stop()

	oldHasStopped := false
	for {
		select {
		case change := <-oldChanges:
			h.old.update(ctx, change, 0)
			oldHasStopped = change.listing == nil
			stopped.Reset(silence)
		case <-stopped.C:
			oldHasStopped = true
		case change := <-nextChanges:
			next.update(ctx, change, time.Since(h.old.endOf(h.listed)))
		case <-check.C:
			if placement, _, _ := h.server.config.Finder.Lookup(h.tracked.Stream); placement.Origin != to.ID {
				return false
			}
			continue
		case <-ctx.Done():
		}

		old := h.old.segments()
		found := seam.Find(old, h.listed, next.segments())
		isLastChance := oldHasStopped && len(found.Next) > 0
		if found.Final || isLastChance || ctx.Err() != nil {
			h.finish(ctx, next, found)
			return true
		}
		h.list(ctx, old[:found.Settled])
	}
}

// finish saves the segments on both sides of the seam, and tells the tracker of them.
func (h *handoff) finish(ctx context.Context, next *recording, found seam.Seam) {
	h.list(ctx, found.Old)
	if len(next.files) == 0 {
		return
	}
	arrival := continuity.Arrival{Origin: fingerprintOf(next.reader.origin), Sequence: next.first + found.Skipped}
	if len(found.Next) > 0 && !bytes.Equal(found.Next[0].Body, next.files[found.Skipped].body) {
		next.save(found.Skipped, found.Next[0].Body)
		arrival.Duration = found.Next[0].Duration
	}
	h.departure.Arrive(arrival)
}

// list saves the first segments of the old origin's recording, and gives them to the tracker.
func (h *handoff) list(ctx context.Context, segments []seam.Segment) {
	if len(segments) <= h.listed {
		return
	}
	for i := h.listed; i < len(segments); i++ {
		h.old.save(i, segments[i].Body)
	}
	h.listed = len(segments)
	text := h.old.listing.endWith(h.old.first+h.listed-1, segments[h.listed-1].Duration)
	r := h.tracked
	r.Sent = time.Now()
	h.server.playlists.Extend(ctx, r, fingerprintOf(h.old.reader.origin), text)
}
