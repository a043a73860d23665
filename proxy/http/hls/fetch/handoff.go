package fetch

import (
	"context"
	"errors"
	"time"

	"srsx/lb"
	"srsx/proxy/http/hls/admit"
	"srsx/proxy/http/hls/continuity"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/http/hls/store"
	"srsx/proxy/origin/detect"
	"srsx/proxy/origin/fingerprint"
	"srsx/proxy/panics"
	"srsx/proxy/transport/http1"
)

// maxHandoffMemory bounds the segments that all handoffs compare at a time, in bytes. So does a quarter of the heap's
// limit. Further segments are not cut.
const maxHandoffMemory = 256 << 20

// A player stays about three segments behind the end (RFC 8216 section 6.3.3).
const segmentsBehind = 3

// handoff takes a playlist from one origin to the next in a planned move.
//
// Both origins get the stream for a while. The handoff reads their playlists and segments until it
// finds a key frame in both ([continuity.FindSeam]). The old origin's part ends before that frame, and the
// next one's starts with it. Until then the tracker serves the last playlist.
type handoff struct {
	admit.Source

	fetcher   *Fetcher
	departure *continuity.Departure
	old       *recording
	stopover  *reader // of the last origin that stopped being the primary before the seam; may be nil
	listed    int     // segments of old that the tracker has

	oldHasStopped bool // it writes no more segments
	oldHasEnded   bool // it had stopped before the handoff began
}

// StartHandoff starts the handoff of a playlist when its stream moves, unless another session has
// done so.
func (f *Fetcher) StartHandoff(of admit.Source, from lb.Origin) {
	f.runHandoff(&handoff{Source: of}, from, 0)

	if f.Playlists.AwaitsRun(of.Tracked, route.FingerprintOf(from)) {
		go f.moveOn(of, from)
	}
}

// catchUp starts the handoff of a move that no session has seen begin, as after a hot restart. The
// old origin's newest segment may reach beyond the seam by now.
func (f *Fetcher) catchUp(of *admit.Source) {
	for _, from := range f.leavingOrigins(of.Tracked.Stream) {
		f.runHandoff(&handoff{Source: *of}, from, 1)
	}
}

// leavingOrigins returns the origins that still have a stream after its move.
func (f *Fetcher) leavingOrigins(stream lb.Stream) (leaving []lb.Origin) {
	placement, _, _ := f.Streams.Finder.Lookup(stream)
	for _, c := range placement.Copies {
		if c.State != lb.Leaving {
			continue
		}

		if status, isKnown := f.Streams.Finder.Origin(c.Origin); isKnown {
			leaving = append(leaving, status.Origin)
		}
	}

	return leaving
}

// followRendition starts the handoff of a stream that origins make themselves. No placement shows its move: it runs
// at both origins while its source moves, and is found at the next one after it has ended at the old one.
func (f *Fetcher) followRendition(via *admit.Session, of *admit.Source, at fingerprint.Full, placement *lb.Placement) {
	isBetweenOrigins := !placement.Publishing && via.Published.Load()
	if !placement.Found() && !isBetweenOrigins {
		return
	}

	last := f.Playlists.Status(of.Tracked, at).Writer
	if last != at && last != (fingerprint.Full{}) && f.Streams.IsUp(last) {
		from, _ := f.Streams.FindOrigin(last)
		f.runHandoff(&handoff{Source: *of, oldHasEnded: true}, from, 0)
	}
}

// runHandoff starts a handoff that lists the old origin's segments at once, except the newest withheld.
func (f *Fetcher) runHandoff(h *handoff, from lb.Origin, withheld int) {
	if detect.Any().Sessions.HasSecret(h.URL.RawQuery) {
		return // the next origin does not know it, and the old one's segments are private
	}

	departure := f.Playlists.Leave(h.Tracked, route.FingerprintOf(from))
	if departure == nil {
		return
	}

	h.URL.RawQuery = link.WithoutParams(h.URL.RawQuery, link.DirectivePrefix)
	h.fetcher = f
	h.departure = departure
	h.old = &recording{reader: &reader{Listing: store.Listing{Source: h.Source, Origin: from, Run: departure.Run}, fetcher: f}}
	go func() {
		defer panics.Recover(nil) // the playlist continues as after a failover

		ctx, cancel := context.WithCancel(f.ctx)
		defer cancel()

		defer h.noteStopover(ctx) // after the end, so that no viewer waits for it
		defer h.followNextMove()  //nolint:contextcheck // the next handoff outlives this one
		defer departure.End()

		hasBegun := h.begin(ctx, withheld)
		if hasBegun {
			h.follow(ctx)
		}
	}()
}

// begin lists the segments that end before the move. It reports false if the playlist cannot be handed off.
func (h *handoff) begin(ctx context.Context, withheld int) bool {
	l, err := h.old.list(ctx, h.fetcher.Client.Timeout)
	if http1.IsOriginFailure(err) || errors.Is(err, http1.ErrDial) {
		return h.beginWithoutOld() //nolint:contextcheck // a download outlives the handoff
	}
	if l == nil {
		return false
	}

	h.record(l, withheld) //nolint:contextcheck // a download outlives the handoff
	h.announce(ctx, 1, h.old.files[0].duration)

	for _, segment := range l.Segments[max(len(l.Segments)-segmentsBehind, 0):] {
		h.fetcher.Store.Fetch(&h.old.Listing, &segment) //nolint:contextcheck // even if the store has no room for the whole playlist
	}

	return true
}

// beginWithoutOld is for an origin that has failed just before the move. The next one may have had the stream before
// that, so the seam is after the last segment that players have, which the store keeps.
func (h *handoff) beginWithoutOld() bool {
	l := parseListing(h.departure.Last)
	if l == nil {
		return false
	}

	h.record(l, 0)
	h.listed = 1
	h.oldHasEnded = true

	return true
}

// record starts the recording of the old origin with the last segment that ends before the move.
func (h *handoff) record(l *listing, withheld int) {
	last := max(l.Next.Segment-withheld, h.departure.Next) - 1
	last = min(max(last, l.Segments[0].Sequence), l.Next.Segment-1)
	h.old.add(l, last)
	age := time.Since(h.departure.Edge)
	for _, s := range l.Segments {
		if s.Sequence >= h.departure.Next {
			age -= s.Duration()
		}
	}

	h.old.end = time.Now().Add(-max(age, 0))
}

// follow joins the old origin to the stream's primary, which may change again meanwhile.
func (h *handoff) follow(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, h.patience())
	defer cancel()

	for {
		_, primary, placed := h.fetcher.Streams.Finder.Lookup(h.Tracked.Stream)
		if !placed || primary.ID == h.old.Origin.ID {
			h.departure.IsUndone = true
			return
		}

		done := h.join(ctx, primary)
		if done {
			return
		}
	}
}

func (h *handoff) noteStopover(ctx context.Context) {
	if h.stopover == nil {
		return
	}

	l, _ := h.stopover.list(ctx, probeTimeout)
	if l != nil {
		h.departure.NoteStopover(route.FingerprintOf(h.stopover.Origin), l.text)
	}
}

// patience is shorter than the time for which the tracker serves the last playlist.
func (h *handoff) patience() time.Duration {
	return max(minHandoff, 2*h.old.listing.Target+startup)
}

// join reads both origins until it has the seam. It reports false if to stops being the primary.
func (h *handoff) join(ctx context.Context, to lb.Origin) (done bool) {
	next := &recording{reader: &reader{Listing: store.Listing{Source: h.Source, Origin: to, Run: h.departure.Run + 1}, fetcher: h.fetcher}}

	polling, stop := context.WithCancel(ctx)
	defer stop()
	oldChanges := h.old.watch(polling, h.old.listing)
	nextChanges := next.watch(polling, nil)

	check := time.After(pollInterval)
	silence := h.old.listing.Target + originDelay
	stopped := time.NewTimer(silence)
	defer stopped.Stop()

	h.oldHasStopped = h.oldHasEnded
	for {
		select {
		case change := <-oldChanges:
			h.old.update(change, 0) //nolint:contextcheck // a download outlives the handoff
			h.oldHasStopped = change.listing == nil
			stopped.Reset(silence)
		case <-stopped.C:
			h.oldHasStopped = true
		case change := <-nextChanges:
			next.update(change, time.Since(h.old.endOf(h.listed))) //nolint:contextcheck // a download outlives the handoff
			continue
		case <-h.old.pending():
			h.old.take(ctx)
		case <-next.pending():
			next.take(polling)
		case <-check:
			check = time.After(pollInterval)
			if placement, _, _ := h.fetcher.Streams.Finder.Lookup(h.Tracked.Stream); placement.Origin != to.ID {
				h.stopover = next.reader
				return false
			}
			continue
		case <-ctx.Done():
		}

		if h.advance(ctx, next) {
			return true
		}
	}
}

// advance finishes the handoff if no better seam can come. Otherwise it lists what is sure to be before the seam.
func (h *handoff) advance(ctx context.Context, next *recording) (done bool) {
	isTimeUp := ctx.Err() != nil
	if isTimeUp {
		h.old.skipPending()
		next.skipPending()
	}

	old := h.old.segments()
	if len(old) < h.listed {
		return false
	}

	found := continuity.FindSeam(old, h.listed, next.segments())
	isLastChance := h.oldHasStopped && h.old.pending() == nil && len(found.Next) > 0
	if found.Final || isLastChance || isTimeUp {
		h.finish(ctx, next, found)
		return true
	}

	h.list(ctx, old[:found.Settled])
	return false
}

// finish saves the segments on both sides of the seam, and tells the tracker of them.
func (h *handoff) finish(ctx context.Context, next *recording, found continuity.Seam) {
	h.list(ctx, found.Old)
	if len(next.files) == 0 {
		return
	}

	h.departure.Arrival = continuity.Arrival{Origin: route.FingerprintOf(next.Origin), Sequence: next.first + found.Skipped}
	isCut := len(found.Next) > 0 && next.save(found.Skipped, found.Next[0].Body)
	if isCut {
		h.departure.Arrival.Duration = found.Next[0].Duration
	}
}

// list saves the first segments of the old origin's recording, and gives them to the tracker.
func (h *handoff) list(ctx context.Context, segments []continuity.Recorded) {
	if len(segments) <= h.listed {
		return
	}

	for i := h.listed; i < len(segments); i++ {
		h.old.save(i, segments[i].Body)
	}

	h.announce(ctx, len(segments), segments[len(segments)-1].Duration)
}

// announce gives the tracker the old origin's playlist, up to the first count segments of the recording.
func (h *handoff) announce(ctx context.Context, count int, lastDuration time.Duration) {
	h.listed = count

	r := h.Tracked
	r.Sent = time.Now()
	h.fetcher.Playlists.Extend(ctx, r, route.FingerprintOf(h.old.Origin), h.old.listing.text, h.old.first+count-1, lastDuration)
}
