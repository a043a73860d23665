package admit

import (
	"net/http"

	"srsx/proxy/http/hls/admit/session"
	"srsx/proxy/http/hls/link/filename"
	"srsx/proxy/session/identify"
	"srsx/proxy/transport/http1"
)

// SendOtherAddress redirects an admitted viewer. form is a value of filename.OtherAddressField.
func (r *Viewer) SendOtherAddress(w *http1.Writer, form string) {
	next := r.grantFor(r.Stream, session.ByRedirect)
	file, location := filename.OtherAddress(identify.RawPath(r.URL), form)
	next.File = file
	r.Session.Grants.Add(next)

	if r.URL.RawQuery != "" {
		location += "?" + r.URL.RawQuery
	}
	w.Status = http.StatusFound
	w.Header.Add("Location", location)
	w.Header.Add("Cache-Control", "no-store") // the stream may move
	w.Header.Add(filename.OtherAddressField, form)
}

// wasRedirected reports whether the viewer was admitted to its stream at the other address, with the same
// parameters. A hook may accept a token only once.
func (r *Viewer) wasRedirected() bool {
	return r.Session != nil && r.Session.Grants.Has(r.grantFor(r.Stream, session.ByRedirect))
}

// RelaySegment sends an origin's response for a segment, or its refusal.
func (r *Viewer) RelaySegment(w *http1.Writer, response *http1.Response) error {
	if response.Status >= http.StatusBadRequest {
		r.EndIfMissing(response.Status)
		w.RelayError(response)
		return nil
	}
	if response.Length < 0 {
		err := r.CheckUnsized()
		if err != nil {
			return err
		}
	}

	r.RestrictCaching(&response.Header)
	return w.Relay(response)
}

// EndIfMissing ends a session that a made-up name has opened, so that it holds no placement.
func (r *Viewer) EndIfMissing(status int) {
	isNew := r.Session != nil && !r.Session.HasServed()
	if isNew && !r.Hinted && !r.gate.Streams.IsPublished(r.Stream) {
		r.gate.Sessions.Viewers.End(r.Session, http1.StatusError(status))
	}
}
