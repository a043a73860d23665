package relay

import (
	"errors"

	"srsx/lb"
	"srsx/proxy/http/hls/admit/session"
	"srsx/proxy/http/hls/fetch"
	"srsx/proxy/http/hls/link/params"
	"srsx/proxy/http/hls/store"
	"srsx/proxy/session/show"
	"srsx/proxy/transport/http1"
)

// withContext adds the viewer's hls_ctx to the query of a listed segment.
func (r *request) withContext(query string) string {
	param := r.Session.ContextParam()
	if param == nil || !r.Hinted || r.Params.Has(params.Context) {
		return query
	}
	return params.Join(*param, query)
}

// proxySegment relays a segment from the origin that wrote it, and so lets that origin check each viewer. The
// store answers when the origin cannot; see [store.File.MayStandIn].
func (r *request) proxySegment(w *http1.Writer, source lb.Stream) error {
	err := r.admitAtProxy(w, source)

	var kept *store.File
	if r.IsLinked() {
		kept = r.server.Store.Find(r.Hint, r.Host, r.URL.Path, r.URL.RawQuery)
	}

	if err != nil {
		if kept == nil || !session.IsOutage(err) {
			return err
		}

		return r.sendWithoutSession(w, kept, err)
	}

	query := r.withContext(params.ForOrigin(r.URL.RawQuery))
	if kept != nil && (r.replacesOrigin(kept) || r.hasDownloaded(kept, query)) {
		err = r.sendKept(w, kept, errNotStored)
		if !errors.Is(err, errNotStored) {
			return err
		}
	}

	return r.relaySegment(w, kept, query)
}

var errNotStored = errors.New("the store has no body for the file")

func (r *request) replacesOrigin(kept *store.File) bool { return kept.IsOrphan() && kept.MayStandIn(r) }

// isGone reports whether the store may answer a request that the origin has failed. kept may be nil.
func (r *request) isGone(kept *store.File) bool {
	return kept != nil && kept.MayStandIn(r) && kept.IsGone(r.Context())
}

func (r *request) hasDownloaded(kept *store.File, query string) bool {
	return !kept.IsTaken() && kept.Answers(r.Context(), r.server.Client.Forward(r.Request, query))
}

// relaySegment asks the origin. kept may be nil.
func (r *request) relaySegment(w *http1.Writer, kept *store.File, query string) error {
	response, origin, err := r.forward(r.Hint, query, func(query string) *http1.OriginRequest {
		out := r.server.Client.Forward(r.Request, query)
		r.via.AllowBlocking(out)
		return out
	})
	if err != nil {
		if r.isGone(kept) {
			return r.sendKept(w, kept, err)
		}

		return err
	}
	defer response.Close()

	mayBeGone := store.MayBeGone(response.Status) || r.via.FingerprintOf(&origin) != r.Hint.Origin
	if mayBeGone && r.isGone(kept) {
		return r.sendKept(w, kept, session.ErrSegmentLost)
	}

	if fetch.IsLost(r.Hint, origin, response.Status) {
		return session.ErrSegmentLost
	}

	r.show = r.server.Streams.TakeShow(response, r.showRef)
	r.NameShow(w, r.show)

	err = r.CheckShow(r.show)
	if err != nil {
		return err
	}

	if fetch.IsRedirect(response.Status) {
		r.relayRedirect(w, response, origin)
		return nil
	}

	return r.RelaySegment(w, response)
}

// sendWithoutSession serves a viewer whose stream has no origin at the moment.
func (r *request) sendWithoutSession(w *http1.Writer, kept *store.File, outage error) error {
	err := r.CheckFile()
	if err != nil {
		return err
	}

	if !r.isGone(kept) {
		return outage
	}

	return r.sendKept(w, kept, outage)
}

// sendKept sends a file from the store. If that has no body for it, it sends nothing and returns otherwise.
func (r *request) sendKept(w *http1.Writer, kept *store.File, otherwise error) error {
	item := kept.Open(r.Context())
	if item == nil {
		return otherwise
	}
	defer item.Release()

	w.CORS = r.server.CORS.Known(r.Request, r.Stream)
	w.Header = append(w.Header, kept.Header...)
	r.RestrictCaching(&w.Header)
	r.NameShow(w, show.Show{ID: r.Hint.Show})

	return store.Send(w, r.Request, item)
}
