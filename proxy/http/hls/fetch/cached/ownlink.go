package cached

import (
	"net/http"
	"path"
	"time"

	"srsx/proxy/http/hls/link/filename"
	"srsx/proxy/http/hls/link/hint"
	"srsx/proxy/http/hls/link/params"
	"srsx/proxy/origin/fingerprint"
	"srsx/proxy/session/identify"
	"srsx/proxy/session/show"
	"srsx/proxy/transport/hop"
	"srsx/proxy/transport/http1"
)

// At a proxy, SRS's master playlist gives a viewer a link, which proves its admission from any network. An edge
// keeps that master to itself, so it redirects the viewer to such a link. A master of its own would stop the
// players that are already reloading the address.

// needsOwnLink reports whether the viewer of a cached playlist would have got a link at a proxy, and needs one.
func (r *request) needsOwnLink(found lookup) bool {
	if r.Hinted || r.Method != http.MethodGet || found.media.Target == 0 || !r.IsGuarded() {
		return false
	}

	return params.Query(found.query).Has(params.Context) && filename.IsOwnFile(r.Stream, r.URL.Path) && !r.Params.Has(params.Hint) &&
		r.Field(hop.Header) == ""
}

// sendOwnLink uses a relative address, because a load balancer may have changed the path.
func (r *request) sendOwnLink(w *http1.Writer, of show.Show) {
	link := params.Hint + "=" + r.Key.Seal(hint.Hint{Stream: r.Stream, Show: r.AdmissionTo(of)}, r.URL.Path, time.Now())

	w.Status = http.StatusFound
	w.Header.Add("Location", "./"+path.Base(identify.RawPath(r.URL))+"?"+params.Join(r.URL.RawQuery, link))
	w.Header.Add("Cache-Control", "no-store")
}

// hasOwnLink reports whether the request's hint says nothing but that its viewer was admitted.
func (r *request) hasOwnLink() bool {
	return r.Hinted && r.IsPlaylist && r.Hint.Run == "" && r.Hint.Query == "" && r.Hint.Origin == fingerprint.Full{}
}
