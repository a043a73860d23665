package hls

import (
	"net/url"
	"path"
	"strings"

	"srsx/lb"
	"srsx/proxy/session/access"
)

// The links of a guarded stream are the same for all viewers, so that caches share them, and cannot be
// revoked. Each therefore opens one file, and a session that a link has opened gives nothing more.

// guards reports whether a file needs permission, as one of its stream or of a rendition.
func (s *Server) guards(stream lb.Stream, file *url.URL) bool {
	if !s.config.Guarded() {
		return false
	}
	return s.config.Audience(stream) != access.Everyone || s.config.Audience(s.sourceOf(stream, file)) != access.Everyone
}

func (r *request) isGuarded() bool { return r.server.guards(r.stream, r.URL) }

// isLocked reports whether stream keys guard the file.
func (r *request) isLocked() bool {
	rules := r.server.config.Rules
	if rules == nil || !r.server.config.Guarded() {
		return false
	}
	return rules.NeedsStreamKey(r.stream) || rules.NeedsStreamKey(r.server.sourceOf(r.stream, r.URL))
}

// revocable returns the request's stream key or preview, or "".
func (r *request) revocable() string {
	if r.server.config.Rules == nil {
		return ""
	}
	return r.server.config.Rules.Revocable(r.URL.RawQuery)
}

// predatesGuard reports whether the link of a guarded segment was made while its stream was open to all.
func (r *request) predatesGuard() bool { return r.hint.public && !r.isPlaylist && r.isGuarded() }

// predatesRevocation reports whether a segment's link may be that of a revoked viewer, and is for a whole
// folder, as earlier releases make them. It then counts only for a viewer that has got a playlist here.
func (r *request) predatesRevocation() bool {
	rules := r.server.config.Rules
	if rules == nil || r.isPlaylist || !r.hint.ofFolder || r.hint.public {
		return false
	}
	if r.session != nil && r.session.admitted.Load() {
		return false
	}

	return rules.RevokedWithin(r.stream, 2*hintTTL)
}

// mayUseSession reports whether the session can stand for a link. Under a lock it cannot: a revoked viewer
// may share its address with others.
func (r *request) mayUseSession() bool {
	return r.session != nil && r.session.admitted.Load() && !r.isLocked()
}

// noteAdmitted records what an allowed request shows about its session.
func (r *request) noteAdmitted() {
	if !r.session.admitted.Load() && (r.isPlaylist || !r.isGuarded()) {
		r.session.admitted.Store(true)
	}
	if strings.EqualFold(path.Ext(r.URL.Path), ".mpd") {
		r.noteUnlinked()
	}
}

// noteUnlinked records that the viewer's playlist has no links of this peer: it is a DASH manifest, or its
// segments have another host name or the links of an upstream peer.
func (r *request) noteUnlinked() {
	if r.session != nil && r.isPlaylist {
		r.session.unlinked.Store(true)
	}
}
