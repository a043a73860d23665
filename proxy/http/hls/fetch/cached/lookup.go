package cached

import (
	"context"
	"errors"
	"net/http"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/http/hls/fetch"
	"srsx/proxy/http/hls/link/params"
	"srsx/proxy/http/hls/store/cache"
	"srsx/proxy/media/m3u8"
)

// errTooFarAhead refuses a blocking reload (rfc8216bis section 6.2.5.2).
var errTooFarAhead = proxy.Refusal{Status: http.StatusBadRequest, Reason: "the playlist is far from there"}

// lookup is the result of a cache lookup. The caller must release the item, also after an error.
type lookup struct {
	*entry // nil after an error

	item *cacheItem
	hit  bool
	err  error
}

// lookUp finds the file or fetches it. Blocking reloads for one position share one request,
// which upstream holds until it has that position.
func (r *request) lookUp() lookup {
	if !r.IsPlaylist {
		return r.lookUpSegment()
	}

	at := r.reload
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
	return r.get(res.key+params.Separator+params.WithReload("", at), func(ctx context.Context, item *cacheItem, _ any) error {
		return res.fillPlaylist(ctx, item, previous, at)
	})
}

// latestPlaylist returns a fresh playlist. For a blocking reload a recent one is enough: if it
// has the position already, the viewer lags and will reload at once.
func (r *request) latestPlaylist(at *m3u8.Position) lookup {
	if at != nil {
		item, ok := r.server.cache.Find(r.resource.key)
		if ok {
			meta, _ := item.Wait(r.Context()) // it is complete
			e := entryOf(meta)
			if e.isRecent() && r.mayBeOfPresentShow(e) && !isTooFarAhead(e.media, at) {
				return lookup{entry: e, item: item, hit: true}
			}
			item.Release()
		}
	}

	found := r.getShared()
	if found.err != nil || (r.mayBeOfPresentShow(found.entry) && !r.hasAnnouncedPart(found.entry)) {
		return found
	}

	found.item.Expire()
	found.item.Release()
	return r.getShared()
}

// mayBeOfPresentShow reports whether no show has begun or ended since a fetch, as far as this peer knows. An edge
// outside the cluster must ask upstream, or a new viewer would get all that the last show's playlist lists.
func (r *request) mayBeOfPresentShow(e *entry) bool {
	isOnlyKnownUpstream := e.show.ID != "" && e.knownShow.ID == ""
	if isOnlyKnownUpstream && r.IsNew() {
		return time.Since(e.created) < newViewerTTL
	}

	return e.knownShow == r.server.Streams.LatestShow(r.resource.showRef)
}

// hasAnnouncedPart reports whether that part is complete. Some players then reload to learn the next one.
func (r *request) hasAnnouncedPart(e *entry) bool {
	if e.preloadKey == "" {
		return false
	}

	part, isComplete := r.server.cache.Find(e.preloadKey)
	if isComplete {
		part.Release()
	}

	return isComplete
}

// getShared returns the item that all viewers share. If its fetch failed because of another
// viewer's token or limits, this viewer gets a fetch of its own. So it does after a redirect, which
// may repeat that token.
func (r *request) getShared() lookup {
	res := r.resource
	found := r.get(res.key, res.fill)
	otherRefused := found.err == nil && found.status != http.StatusOK && !found.atOther &&
		found.viewerQuery != res.viewerQuery && r.server.UpstreamQuery == ""
	otherLimited := found.hit && (errors.Is(found.err, lb.ErrLimit) || errors.Is(found.err, proxy.ErrRefused))
	otherDenied := res.login != "" && found.hit && found.err == nil && fetch.IsDenial(found.status)
	if !otherRefused && !otherLimited && !otherDenied {
		return found
	}

	found.item.Release()
	return r.get(res.key+params.Separator+res.viewerQuery+params.Separator+r.Client.Addr().String(), res.fill)
}

func (r *request) get(key string, fill cache.Fetch[any]) lookup {
	item, hit := r.server.cache.Get(r.Context(), key, fill)
	meta, err := item.Wait(r.Context())

	return lookup{entry: entryOf(meta), item: item, hit: hit, err: err}
}
