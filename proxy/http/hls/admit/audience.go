package admit

import (
	"slices"
	"strings"

	"srsx/proxy/http/hls/playlist"
	"srsx/proxy/session/access"
	"srsx/proxy/transport/http1"
)

// edgeDirective lets an edge share a private response, because it checks its own viewers. Other caches
// ignore it (RFC 9111 section 5.2.3).
const edgeDirective = "srsx-shared"

// isPrivate reports whether a cache in front of this peer would give the response to viewers that the
// peer refuses. The link of a segment is itself the permission, so a cache may store the segment under it,
// unless the viewer's network counts too.
func (r *Viewer) isPrivate() bool {
	if !r.gate.Streams.Guarded() {
		return false
	}

	switch r.gate.Audience(r.Stream) {
	case access.SomeNetworks:
		return true
	case access.Everyone:
		return false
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
	control := playlist.PrivateCache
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
