package admit

import (
	"net/http"
	"slices"
	"strings"

	"srsx/proxy/gate/access"
	"srsx/proxy/gate/identify"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/transport/http1"
)

// SendOtherAddress redirects an admitted viewer. form is a value of link.OtherAddressField.
func (r *Viewer) SendOtherAddress(w *http1.Writer, form string) {
	next := r.grantFor(r.Stream, ByRedirect)
	file, location := link.OtherAddress(identify.RawPath(r.URL), form)
	next.File = file
	r.Session.Grants.Add(next)

	if r.URL.RawQuery != "" {
		location += "?" + r.URL.RawQuery
	}
	w.Status = http.StatusFound
	w.Header.Add("Location", location)
	w.Header.Add("Cache-Control", "no-store") // the stream may move
	w.Header.Add(link.OtherAddressField, form)
}

// wasRedirected reports whether the viewer was admitted to its stream at the other address, with the same
// parameters. A hook may accept a token only once.
func (r *Viewer) wasRedirected() bool {
	return r.Session != nil && r.Session.Grants.Has(r.grantFor(r.Stream, ByRedirect))
}

// NoteStatus ends a session that has never brought a file, so that a made-up name holds no placement.
func (g *Gate) NoteStatus(s *Session, status int) {
	switch {
	case status < http.StatusBadRequest:
		s.Served.Store(true)
	case !s.Served.Load() && !g.Streams.IsPublished(s.Key.Stream):
		g.End(s, http1.StatusError(status))
	}
}

// EndIfMissing is NoteStatus for an error that the viewer gets without a link.
func (r *Viewer) EndIfMissing(status int) {
	if r.Session != nil && !r.Hinted {
		r.gate.NoteStatus(r.Session, status)
	}
}

// edgeDirective lets an edge share a private response, because it checks its own viewers. Other caches
// ignore it (RFC 9111 section 5.2.3).
const edgeDirective = "srsx-shared"

// PrivateCache protects the token and the hls_ctx in a viewer's playlist from shared caches.
const PrivateCache = "private, no-cache"

// isPrivate reports whether a cache in front of this peer would give the response to viewers that the
// peer refuses. The link of a segment is itself the permission, so a cache may store the segment under it,
// unless the viewer's network counts too.
func (r *Viewer) isPrivate() bool {
	if !r.HasGuard {
		return false
	}

	switch r.gate.Audience(r.Stream) {
	case access.SomeNetworks:
		return true
	case access.Everyone:
		return !r.Hinted && link.QueryOfViewer(r.URL.RawQuery) != "" && r.IsStored() // the gate may have found another owner
	default:
		return r.IsPlaylist || r.Hint.Public || !r.IsLinked()
	}
}

// RestrictCaching changes the header of a response that is private (RFC 9111 section 5.2.2.7).
func (r *Viewer) RestrictCaching(h *http1.Header) {
	if r.isPrivate() {
		MakePrivate(h)
	}
}

// MakePrivate keeps a response from shared caches, except that of an edge.
func MakePrivate(h *http1.Header) {
	control := PrivateCache
	if !slices.ContainsFunc(*h, ForbidsSharing) {
		control += ", " + edgeDirective
	}
	h.Del("Expires")
	h.Set("Cache-Control", control)
}

// ForbidsSharing reports whether a field keeps a response from shared caches (RFC 9111 section 3).
func ForbidsSharing(f http1.Field) bool {
	value := strings.ToLower(f.Value)
	forbids := strings.Contains(value, "private") || strings.Contains(value, "no-store")
	return f.Name == "Cache-Control" && forbids && !strings.Contains(value, edgeDirective)
}
