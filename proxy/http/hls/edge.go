package hls

import (
	"cmp"
	"errors"
	"net/http"
	"path"
	"strconv"
	"time"

	"srsx/proxy/gate/identify"
	"srsx/proxy/http/hls/admit"
	"srsx/proxy/http/hls/fetch"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/http/hls/store"
	"srsx/proxy/media/m3u8"
	"srsx/proxy/origin/fingerprint"
	"srsx/proxy/transport/hop"
	"srsx/proxy/transport/http1"
)

// serveFromCache sends a response that all viewers share, or returns errNotShared.
func (r *request) serveFromCache(w *http1.Writer) error {
	if !r.server.streams.HasCache {
		return errNotShared
	}

	r.resource = newResource(r)

	if r.Permit() == nil { // a refused viewer causes no fetch, and does not learn what exists
		err := r.Admit(w)
		if err != nil {
			return err
		}
	}
	// A recording is long, and its query may select a part. A cached file cannot tell that its show has just ended,
	// so a guessed name goes upstream, unless it is from a manifest.
	isGuessInShow := r.resource.guess && r.IsGuarded() && !r.FollowsManifest()
	if r.IsRecording || isGuessInShow {
		return r.bypassCache(w)
	}

	found := r.lookUpForViewer()
	defer found.item.Release()

	if errors.Is(found.err, admit.ErrOtherFormat) || (found.err == nil && found.status == admit.ErrOtherFormat.Status) {
		// The master would lead a player that starts again to the playlist that is gone.
		r.server.store.Cache.Remove(r.resource.cacheKey("", link.EntryOf(r.resource.file), ""))
	}

	switch {
	case r.mustBypass(found):
		return r.bypassCache(w)
	case found.err != nil:
		return found.err
	case found.status != http.StatusOK && found.location == "" && found.otherForm == "":
		r.sendRefusal(w, found)
		return nil
	}

	err := r.admitToPull(w)
	if err == nil {
		err = r.checkReply(w, &found.reply)
	}
	if err == nil && found.unsized {
		err = r.CheckUnsized()
	}

	switch {
	case err != nil:
		return err
	case found.otherForm != "":
		r.SendOtherAddress(w, found.otherForm)
	case found.location != "":
		w.Header.Add("Cache-Control", admit.PrivateCache)
		r.sendRedirect(w, &found.reply)
	case r.needsOwnLink(found):
		r.sendOwnLink(w, found)
	default:
		return r.sendCached(w, found)
	}

	return nil
}

// sendCached sends a file that the viewer may get.
func (r *request) sendCached(w *http1.Writer, found lookup) error {
	w.Header = append(w.Header, found.header...)
	w.Header.Add("Age", strconv.Itoa(int(time.Since(found.created)/time.Second)))
	w.Header.Add("X-Cache", r.server.metrics.count(found))
	r.RestrictCaching(&w.Header)
	if r.resource.isPrivate() {
		admit.MakePrivate(&w.Header)
	}

	if !r.IsPlaylist {
		return store.Send(w, r.Request, found.item)
	}

	isPersonal := found.signed == nil && m3u8.IsPlaylist(found.sections[0].Text)
	if r.ViewerID != "" || (isPersonal && r.resource.viewerQuery != "") {
		w.Header.Set("Cache-Control", admit.PrivateCache)
	}
	if found.gzip != nil {
		w.Header.Add("Vary", "Accept-Encoding")
	}

	switch {
	case found.delta != nil && found.delta.Text != "" && r.Params.Has(link.SkipParam):
		return r.sendSigned(w, found.delta)
	case found.gzip != nil && r.AcceptsGzip() && r.ViewerID == "":
		r.notePlaylist(&found.signed.Summary)
		w.Header.Add("Content-Encoding", "gzip")
		w.Length = int64(len(found.gzip))
		_, err := w.Write(found.gzip)

		return err
	default:
		return r.sendPlaylist(w, &found.reply)
	}
}

// sendRefusal passes on upstream's error status.
func (r *request) sendRefusal(w *http1.Writer, found lookup) {
	if r.Session != nil && r.IsPlaylist && found.status != http.StatusUnauthorized {
		r.server.gate.End(r.Session, http1.StatusError(found.status)) // there is no stream to watch
	}
	if r.Hinted && !r.IsPlaylist {
		_ = r.Admit(w) // only so that its session counts the miss
	}
	r.EndIfMissing(found.status)

	w.CORS = r.server.gate.CORS.Known(r.Request, r.Stream)
	w.Refuse(http1.OriginRefusal(found.status))
	w.Header = append(w.Header, found.header...)
	r.NameShow(w, found.show)
}

// admitToPull admits the viewer of a file that exists.
func (r *request) admitToPull(w *http1.Writer) error {
	err := r.Admit(w)
	if err != nil {
		return err
	}
	w.CORS = r.server.gate.CORS.For(r.Request, r.Stream, r.resource.query)
	return nil
}

// mayBeOfEarlierShow reports whether a cached file may be from just before the viewer's show.
func (r *request) mayBeOfEarlierShow(e *entry) bool {
	return !r.HasPlaylistOf(e.show) || e.knownShow != r.server.streams.LatestShow(r.showRef)
}

func (r *request) mustBypass(found lookup) bool {
	switch {
	case r.IsPlaylist:
		return false
	case found.err != nil:
		return errors.Is(found.err, errUncacheable) || errors.Is(found.err, store.ErrTooLong)
	case found.status != http.StatusOK:
		return false
	case r.resource.guess && r.IsGuarded() && r.mayBeOfEarlierShow(found.entry):
		return true
	case r.Field("Range") == "":
		return false
	default: // only upstream can resolve a range of a growing body
		size := found.item.Size()
		return size < 0 || r.outgrows(size)
	}
}

// bypassCache returns errNotShared for a viewer that is admitted.
func (r *request) bypassCache(w *http1.Writer) error {
	return cmp.Or(r.admitToPull(w), errNotShared)
}

func (r *request) requestPastCache() fetch.Request {
	own := r.resource.request(r.via)
	own.Asker = r

	switch {
	case r.IsRecording:
		own.Query = link.JoinQuery(r.server.config.UpstreamQuery, r.resource.viewerQuery)
	case !r.Hinted:
		own.Query = cmp.Or(r.server.config.UpstreamQuery, r.resource.viewerQuery)
	}

	return own
}

// noteBypass counts and marks upstream's response to requestPastCache.
func (r *request) noteBypass(response *http1.Response) {
	r.server.gate.NoteStatus(r.via, response.Status)
	r.server.metrics.bypasses.Inc()

	response.Header.Set("X-Cache", "BYPASS")
	if r.resource.isPrivate() && response.Status < http.StatusBadRequest {
		admit.MakePrivate(&response.Header)
	}
}

// At a proxy, SRS's master playlist gives a viewer a link, which proves its admission from any network. An edge
// keeps that master to itself, so it redirects the viewer to such a link. A master of its own would stop the
// players that are already reloading the address.

// needsOwnLink reports whether the viewer of a cached playlist would have got a link at a proxy, and needs one.
func (r *request) needsOwnLink(found lookup) bool {
	isFirstAddress := !r.Params.Has(link.HintParam) && r.Field(hop.Header) == "" && link.IsOwnFile(r.Stream, r.URL.Path)
	if !isFirstAddress || r.Method != http.MethodGet || found.media.Target == 0 {
		return false
	}

	return r.ownContext(found) != "" || (r.IsGuarded() && link.Params(found.input.Query).Has(link.ContextParam))
}

// sendOwnLink uses a relative address, because a load balancer may have changed the path.
func (r *request) sendOwnLink(w *http1.Writer, found lookup) {
	query := link.JoinQuery(r.URL.RawQuery, r.ownContext(found))
	if r.IsGuarded() {
		admission := link.Hint{Stream: r.Stream, Show: r.AdmissionTo(found.show)}
		query = link.JoinQuery(query, link.HintParam+"="+r.Key.Seal(admission, r.URL.Path, time.Now()))
	}

	w.Status = http.StatusFound
	w.Header.Add("Location", "./"+path.Base(identify.RawPath(r.URL))+"?"+query)
	w.Header.Add("Cache-Control", "no-store")
}

// hasOwnLink reports whether the request's hint says nothing but that its viewer was admitted.
func (r *request) hasOwnLink() bool {
	return r.Hinted && r.IsPlaylist && r.Hint.Run == "" && r.Hint.Query == "" && r.Hint.Origin == fingerprint.Full{}
}
