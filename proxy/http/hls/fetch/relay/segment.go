package relay

import (
	"bytes"
	"net/http"
	"time"

	"srsx/proxy/http/hls/admit/session"
	"srsx/proxy/http/hls/fetch"
	"srsx/proxy/http/hls/handoff"
	"srsx/proxy/http/hls/link/params"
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

// proxySegment relays a segment from the origin that wrote it.
func (r *request) proxySegment(w *http1.Writer) error {
	err := r.admitAtProxy(w, r.sourceStream())
	if err != nil {
		return err
	}
	if file, ok := r.server.Handoffs.FindSaved(r.Hint, r.Host, r.URL.Path, r.URL.RawQuery); ok {
		r.sendSaved(w, file)
		return nil
	}

	response, origin, err := r.forward(r.Hint, r.withContext(params.ForOrigin(r.URL.RawQuery)), func(query string) *http1.OriginRequest {
		out := r.server.Client.Forward(r.Request, query)
		r.via.AllowBlocking(out)
		return out
	})
	if err != nil {
		return err
	}
	defer response.Close()

	if fetch.IsLost(r.Hint, origin, response.Status) {
		return session.ErrSegmentLost
	}
	if fetch.IsRedirect(response.Status) {
		r.relayRedirect(w, response, origin)
		return nil
	}
	return r.RelaySegment(w, response)
}

func (r *request) sendSaved(w *http1.Writer, file handoff.Segment) {
	w.CORS = r.server.CORS.Known(r.Request, r.Stream)
	out := w.Standard()
	out.Header().Set("Content-Type", file.ContentType)
	http.ServeContent(out, r.Request.Request, "", time.Time{}, bytes.NewReader(file.Body))
}
