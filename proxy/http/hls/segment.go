package hls

import (
	"cmp"
	"errors"
	"net/http"

	"srsx/proxy/gate/show"
	"srsx/proxy/http/hls/admit"
	"srsx/proxy/http/hls/fetch"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/http/hls/store"
	"srsx/proxy/transport/http1"
)

// withContext adds the viewer's hls_ctx to the query of a listed segment.
func (r *request) withContext(query string) string {
	param := r.Session.LastContext.Load()
	if param == nil || !r.Hinted || r.Params.Has(link.ContextParam) {
		return query
	}
	return link.JoinQuery(*param, query)
}

// relayOrKeptSegment relays a segment from the origin that wrote it, and so lets that origin check each viewer. The
// store answers when the origin cannot; see [store.File.MayStandIn].
func (r *request) relayOrKeptSegment(w *http1.Writer) error {
	err := r.enterOrigin(w)

	var kept *store.File
	if r.IsLinked() && r.resource == nil { // the cache has looked already
		kept = r.server.store.Find(r.Hint, r.Host, r.URL.Path, r.URL.RawQuery)
	}

	if err != nil {
		if kept == nil || !admit.IsOutage(err) {
			return err
		}

		refusal := r.CheckFile() // the stream has no origin at the moment, so the viewer has no session
		if refusal != nil || !r.isGone(kept) {
			return cmp.Or(refusal, err)
		}

		return r.sendKept(w, kept, err)
	}

	if kept != nil && ((kept.IsOrphan() && kept.MayStandIn(&r.Viewer)) || kept.Answers(r.Request)) {
		err = r.sendKept(w, kept, errNotStored)
		if !errors.Is(err, errNotStored) {
			return err
		}
	}

	query := link.QueryForOrigin(r.URL.RawQuery)
	if r.Hint.Run == "" && link.HasHint(r.Hint.Query) { // upstream is a peer, which wants its own link
		query = link.JoinQuery(query, r.Hint.Query)
	}

	own := r.ownRequest(r.withContext(query))

	return r.relaySegment(w, &own, kept)
}

var errNotStored = errors.New("the store has no body for the file")

// isGone reports whether the store may answer a request that the origin has failed. kept may be nil.
func (r *request) isGone(kept *store.File) bool {
	return kept != nil && kept.MayStandIn(&r.Viewer) && kept.IsGone(r.Context())
}

// relaySegment asks the origin for this viewer alone. kept may be nil.
func (r *request) relaySegment(w *http1.Writer, own *fetch.Request, kept *store.File) error {
	response, origin, of, err := own.Segment(r.Context())
	if err != nil {
		if r.isGone(kept) {
			return r.sendKept(w, kept, err)
		}

		return err
	}
	defer response.Close()

	mayBeGone := store.MayBeGone(response.Status) || route.FingerprintOf(origin) != r.Hint.Origin
	if mayBeGone && r.isGone(kept) {
		return r.sendKept(w, kept, admit.ErrSegmentLost)
	}

	if r.resource != nil {
		r.noteBypass(response)
	}

	err = r.checkShow(w, of)
	if err == nil && response.Status < http.StatusMultipleChoices && response.Length < 0 {
		err = r.CheckUnsized()
	}

	switch {
	case err != nil:
		return err
	case fetch.IsRedirect(response.Status):
		w.Header = response.AppendHeader(w.Header)
		r.sendRedirect(w, new(r.server.newReply(r.input(), response, &origin, of, nil)))
	case response.Status >= http.StatusBadRequest:
		r.EndIfMissing(response.Status)
		w.RelayError(response)
	default:
		r.RestrictCaching(&response.Header)
		return w.Relay(response)
	}

	return nil
}

// sendKept sends a file from the store. If that has no body for it, it sends nothing and returns otherwise.
func (r *request) sendKept(w *http1.Writer, kept *store.File, otherwise error) error {
	item := kept.Open(r.Context(), r.Permit(), r.Stream)
	if item == nil {
		return otherwise
	}
	defer item.Release()

	w.CORS = r.server.gate.CORS.Known(r.Request, r.Stream)
	w.Header = append(w.Header, kept.Header...)
	r.RestrictCaching(&w.Header)
	r.NameShow(w, show.Show{ID: r.Hint.Show})

	return store.Send(w, r.Request, item)
}
