package cached

import (
	"errors"
	"net/http"
	"strconv"
	"time"

	"srsx/proxy/http/hls/admit"
	"srsx/proxy/http/hls/admit/session"
	"srsx/proxy/http/hls/link/filename"
	"srsx/proxy/http/hls/link/params"
	"srsx/proxy/http/hls/store"
	"srsx/proxy/http/hls/store/cache"
	"srsx/proxy/media/m3u8"
	"srsx/proxy/session/access"
	"srsx/proxy/transport/http1"
)

type request struct {
	admit.Viewer

	server   *Server
	resource *resource
	reload   *m3u8.Position // of a blocking reload, else nil
}

func (r *request) Serve(w *http1.Writer) {
	defer r.Leave()
	r.Finish(w, r.serveFromCache(w))
}

func (r *request) serveFromCache(w *http1.Writer) error {
	if r.server.Streams.Guarded() { // a refused viewer causes no fetch, and does not learn what exists
		err := r.Admit(w)
		if err != nil {
			return err
		}
	}
	if r.IsRecording { // it is long, and its query may select a part
		return r.bypassCache(w)
	}
	var found lookup
	if login := r.Header["Authorization"]; len(login) > 0 {
		found = r.lookUpWithLogin(login[0])
	} else {
		found = r.lookUpVariant()
	}
	defer found.item.Release()

	if errors.Is(found.err, session.ErrOtherFormat) || (found.err == nil && found.status == session.ErrOtherFormat.Status) {
		r.expireMaster()
	}

	switch {
	case r.mustBypass(found):
		return r.bypassCache(w)
	case found.err != nil:
		return found.err
	case found.status != http.StatusOK && found.location == "" && !found.atOther:
		r.sendRefusal(w, found)
		return nil
	}
	err := r.admitToPull(w)
	if err != nil {
		return err
	}

	err = r.checkShow(w, found.entry)
	if err != nil {
		return err
	}

	if found.atOther {
		r.SendOtherAddress(w, found.otherForm)
		return nil
	}
	if found.location != "" {
		r.sendRedirect(w, found.entry)
		return nil
	}
	if r.needsOwnLink(found) {
		r.sendOwnLink(w, found.show)
		return nil
	}

	if found.unsized {
		err = r.CheckUnsized()
		if err != nil {
			return err
		}
	}
	if found.unlinked {
		r.NoteUnlinked()
	}
	w.Header = append(w.Header, found.header...)
	w.Header.Add("Age", strconv.Itoa(int(time.Since(found.created)/time.Second)))
	w.Header.Add("X-Cache", r.server.Metrics.count(found))
	r.RestrictCaching(&w.Header)
	if r.resource.login != "" {
		admit.MakePrivate(&w.Header)
	}

	if r.IsPlaylist {
		return r.sendPlaylist(w, found)
	}
	return store.Send(w, r.Request, found.item)
}

// checkShow checks that the viewer may get a cached response.
func (r *request) checkShow(w *http1.Writer, e *entry) error {
	r.NameShow(w, e.show)

	err := r.CheckShow(e.show)
	if err == nil && e.media.Target > 0 && !e.media.Ended {
		return r.CheckOnAir(e.show)
	}

	return err
}

// sendRefusal passes on upstream's error status.
func (r *request) sendRefusal(w *http1.Writer, found lookup) {
	if r.Session != nil && r.IsPlaylist && found.status != http.StatusUnauthorized {
		r.server.Sessions.Viewers.End(r.Session, http1.StatusError(found.status)) // there is no stream to watch
	}
	if r.Hinted && !r.IsPlaylist {
		_ = r.Admit(w) // only so that its session counts the miss
	}
	r.EndIfMissing(found.status)

	w.CORS = r.server.CORS.Known(r.Request, r.Stream)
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
	r.server.Sessions.Pulls.CountViewer(r.Session)
	w.CORS = r.server.CORS.For(r.Request, r.Stream, r.resource.query)
	return nil
}

func (r *request) mustBypass(found lookup) bool {
	switch {
	case r.IsPlaylist:
		return false
	case found.err != nil:
		return errors.Is(found.err, errUncacheable) || errors.Is(found.err, cache.ErrTooLong)
	case found.status != http.StatusOK, r.Header.Get("Range") == "":
		return false
	default: // only upstream can resolve a range of a growing body
		size := found.item.Size()
		return size < 0 || r.outgrows(size)
	}
}

// bypassCache relays a segment for this viewer alone.
func (r *request) bypassCache(w *http1.Writer) error {
	err := r.admitToPull(w)
	if err != nil {
		return err
	}

	s := r.server
	pull, err := s.Sessions.EnterPull(r.Context(), r.resource.source(), r.Client)
	if err != nil {
		return err
	}
	defer s.Sessions.Pulls.Leave(pull)

	query := r.resource.query
	if r.IsRecording {
		query = params.Join(s.UpstreamQuery, r.resource.viewerQuery)
	}

	response, _, err := r.resource.send(r.Context(), pull, query, func(query string) *http1.OriginRequest {
		out := s.Client.Forward(r.Request, access.PullQuery(pull, query))
		if r.Hinted || r.resource.hasSession() {
			// The edge has fetched the playlist, and the origin may bind its links to that address.
			out.Header = out.Header.Without(namesClient)
		}

		return out
	})
	if err != nil {
		return err
	}
	defer response.Close()

	s.Sessions.NotePulled(pull, response.Status)

	err = r.checkShow(w, &entry{show: s.Streams.TakeShow(response, r.resource.showRef)})
	if err != nil {
		return err
	}

	s.Metrics.bypasses.Inc()
	response.Header.Set("X-Cache", "BYPASS")
	if r.resource.login != "" && response.Status < http.StatusBadRequest {
		admit.MakePrivate(&response.Header)
	}
	return r.RelaySegment(w, response)
}

// expireMaster keeps an edge from leading a player that starts again to the playlist that is gone.
func (r *request) expireMaster() {
	item, isCached := r.server.cache.Find(r.resource.cacheKey("", filename.EntryOf(r.resource.file), ""))
	if isCached {
		item.Expire()
		item.Release()
	}
}
