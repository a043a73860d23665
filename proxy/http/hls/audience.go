package hls

import (
	"slices"

	"srsx/proxy/session/access"
	"srsx/proxy/transport/http1"
)

// edgeDirective lets an edge share a private response, because it checks its own viewers. Other caches
// ignore it (RFC 9111 section 5.2.3).
const edgeDirective = "srsx-shared"

// isPrivate reports whether a cache in front of this peer would give the response to viewers that the
// peer refuses. The link of a segment is itself the permission, so a cache may store the segment under it,
// unless the viewer's network counts too.
func (r *request) isPrivate() bool {
	config := &r.server.config
	hasLogin := r.resource != nil && r.resource.login != ""
	if !hasLogin && !config.Guarded() {
		return false
	}
	audience := config.Audience(r.stream)
	switch {
	case hasLogin, audience == access.SomeNetworks:
		return true
	case audience == access.Everyone:
		return false
	default:
		return r.isPlaylist || r.hint.public || !r.isLinked()
	}
}

// restrictCaching changes the header of a response that is private (RFC 9111 section 5.2.2.7).
func (r *request) restrictCaching(h *http1.Header) {
	if !r.isPrivate() {
		return
	}
	control := privateCache
	if !slices.ContainsFunc(*h, forbidsSharing) {
		control += ", " + edgeDirective
	}
	h.Del("Expires")
	h.Set("Cache-Control", control)
}
