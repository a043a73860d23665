package cached

import (
	"srsx/lb"
	"srsx/proxy/http/hls/continuity"
	"srsx/proxy/http/hls/link/filename"
	"srsx/proxy/http/hls/playlist"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/transport/http1"
)

// storeRedirect caches a redirect as briefly as an error.
func (r *resource) storeRedirect(item *cacheItem, e *entry, origin lb.Origin) error {
	e.run = r.hint.Run
	if filename.KindOf(r.file.Path) == filename.Playlist {
		e.run = permanentRun
	}
	e.templates = []template{{with: r.newRewriter(continuity.Section{Origin: route.FingerprintOf(origin)}, origin.Endpoints.HTTP, e)}}
	return item.Begin(e, 0, briefTTL)
}

func (r *request) sendRedirect(w *http1.Writer, e *entry) {
	with := *e.templates[0].with
	if r.IsPlaylist {
		with.SetViewer(r, "", "")
		with.ViewerQuery = r.resource.viewerQuery
	}
	w.Status = e.status
	w.Header.Add("Location", with.Redirect(e.location, r.IsOfOtherStream))
	w.Header.Add("Cache-Control", playlist.PrivateCache)
}
