package hls

import (
	"context"
	"errors"
	"net/http"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy"
	"srsx/proxy/http/hls/fetch"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/http/hls/store"
	"srsx/proxy/media/m3u8"
)

// errTooFarAhead refuses a blocking reload (rfc8216bis section 6.2.5.2).
var errTooFarAhead = proxy.Refusal{Status: http.StatusBadRequest, Reason: "the playlist is far from there"}

// lookup is the result of a cache lookup. The caller must release the item, also after an error.
type lookup struct {
	*entry // nil after an error

	item *store.Item
	hit  bool
	err  error
}

// lookUp finds the file or fetches it. Blocking reloads for one position share one request,
// which upstream holds until it has that position.
func (r *request) lookUp() lookup {
	if !r.IsPlaylist {
		return r.lookUpSegment()
	}

	at := link.ReloadPosition(r.Params)
	found := r.latestPlaylist(at)
	switch {
	case found.err != nil, !mustWait(found.media, at):
		return found
	case isTooFarAhead(found.media, at):
		return lookup{item: found.item, err: errTooFarAhead}
	}

	found.item.Release()
	res := r.resource
	previous := found.entry
	return r.get(res.key+link.Separator+link.WithReload("", at), func(ctx context.Context, item *store.Item, _ any) error {
		return res.fillPlaylist(ctx, item, previous, at)
	})
}

// latestPlaylist returns a fresh playlist. For a blocking reload a recent one is enough: if it
// has the position already, the viewer lags and will reload at once.
func (r *request) latestPlaylist(at *m3u8.Position) lookup {
	const maxTries = 3 // the second may join a fetch that is running

	came := time.Now()
	if at != nil {
		item, ok := r.server.store.Cache.Find(r.Permit(), r.Stream, r.resource.key)
		if ok {
			meta, _ := item.Wait(r.Context()) // it is complete
			e := entryOf(meta)
			if e.isRecent() && r.mayBeOfPresentShow(e, came) && !isTooFarAhead(e.media, at) {
				return lookup{entry: e, item: item, hit: true}
			}
			item.Release()
		}
	}

	found := r.getShared()
	for try := 1; found.err == nil && try < maxTries; try++ {
		if r.mayBeOfPresentShow(found.entry, came) && (try > 1 || !r.hasAnnouncedPart(found.entry)) {
			break
		}

		if r.needsNewFetch() {
			jobs.Sleep(r.Context(), newViewerPause-time.Since(found.asked))
		}

		found.item.Expire()
		found.item.Release()
		found = r.getShared()
	}

	return found
}

// mayBeOfPresentShow reports whether no show has begun or ended since a fetch, as far as this peer knows.
func (r *request) mayBeOfPresentShow(e *entry, came time.Time) bool {
	if r.needsNewFetch() {
		return !e.asked.Before(came)
	}

	return e.knownShow == r.server.streams.LatestShow(r.showRef)
}

// needsNewFetch reports whether the viewer is new, at an edge outside the cluster. Only upstream knows the show there.
func (r *request) needsNewFetch() bool {
	return r.IsNew() && r.server.streams.Shows == nil && r.IsGuarded()
}

// hasAnnouncedPart reports whether that part is complete. Some players then reload to learn the next one.
func (r *request) hasAnnouncedPart(e *entry) bool {
	if e.preloadKey == "" {
		return false
	}

	part, isComplete := r.server.store.Cache.Find(r.Permit(), r.Stream, e.preloadKey)
	if isComplete {
		part.Release()
	}

	return isComplete
}

// getShared returns the item that the viewers of the resource share. If its fetch failed because of another
// viewer's login or limits, this viewer starts another.
func (r *request) getShared() lookup {
	res := r.resource
	found := r.get(res.key, res.fill)
	otherLimited := found.hit && errors.Is(found.err, lb.ErrLimit)
	otherDenied := res.login != "" && found.hit && found.err == nil && fetch.IsDenial(found.status)
	if !otherLimited && !otherDenied {
		return found
	}

	found.item.Release()
	return r.get(res.key+link.Separator+r.Client.Addr().String(), res.fill)
}

func (r *request) get(key string, fill store.Fetch) lookup {
	item, hit := r.server.store.Cache.Get(r.Context(), r.Permit(), r.Stream, key, fill)
	meta, err := item.Wait(r.Context())

	return lookup{entry: entryOf(meta), item: item, hit: hit, err: err}
}

// These rules say when an edge fetches a playlist again. Sections of "rfc8216bis" refer to
// draft-pantos-hls-rfc8216bis.

// mustWait reports whether a reload has to block for a position. at may be nil.
func mustWait(m m3u8.Summary, at *m3u8.Position) bool {
	return at != nil && m.CanBlock && !m.Ended && !m.Next.After(*at)
}

// isTooFarAhead reports whether to refuse a blocking reload (rfc8216bis section 6.2.5.2).
func isTooFarAhead(m m3u8.Summary, at *m3u8.Position) bool {
	const (
		segments = 1  // after the one in progress
		parts    = 15 // three seconds of the shortest parts
	)
	switch {
	case at.Segment > m.Next.Segment+segments:
		return true
	case at.Part == m3u8.WholeSegment:
		return false
	case at.Segment > m.Next.Segment:
		return at.Part > parts
	default:
		return at.Part > m.Next.Part+parts
	}
}

// playlistTTL is how long to cache a playlist. Players reload at most twice per target duration
// (RFC 8216 section 6.3.4).
func playlistTTL(m m3u8.Summary) time.Duration {
	switch {
	case m.Target == 0:
		return briefTTL
	case m.Ended:
		return endedTTL
	default:
		return m.Target / 2
	}
}
