package admit

import (
	"net/url"
	"path"
	"strings"

	"srsx/lb"
	"srsx/proxy/http/hls/link/hint"
	"srsx/proxy/session/access"
)

// The links of a guarded stream are the same for all viewers, so that caches share them, and cannot be
// revoked. Each therefore opens one file, and a session that a link has opened gives nothing more.

// Guards reports whether a file needs permission, as one of its stream or of a rendition.
func (g *Gate) Guards(stream lb.Stream, file *url.URL) bool {
	if !g.Streams.Guarded() {
		return false
	}
	return g.Audience(stream) != access.Everyone || g.Audience(g.Sessions.SourceOf(stream, file)) != access.Everyone
}

// IsGuarded reports whether the file needs permission.
func (r *Viewer) IsGuarded() bool { return r.gate.Guards(r.Stream, r.URL) }

// isLocked reports whether stream keys guard the file.
func (r *Viewer) isLocked() bool {
	rules := r.gate.Rules
	if rules == nil || !r.gate.Streams.Guarded() {
		return false
	}
	return rules.NeedsStreamKey(r.Stream) || rules.NeedsStreamKey(r.gate.Sessions.SourceOf(r.Stream, r.URL))
}

// revocable returns the request's stream key or preview, or "".
func (r *Viewer) revocable() string {
	if r.gate.Rules == nil {
		return ""
	}
	return r.gate.Rules.Revocable(r.URL.RawQuery)
}

// predatesGuard reports whether the link of a guarded segment was made while its stream was open to all.
func (r *Viewer) predatesGuard() bool { return r.Hint.Public && !r.IsPlaylist && r.IsGuarded() }

// predatesRevocation reports whether a segment's link may be that of a revoked viewer, and is for a whole
// folder, as earlier releases make them. It then counts only for a viewer that has got a playlist here.
func (r *Viewer) predatesRevocation() bool {
	rules := r.gate.Rules
	if rules == nil || r.IsPlaylist || !r.Hint.OfFolder || r.Hint.Public {
		return false
	}
	if r.Session != nil && r.Session.Admitted.Load() {
		return false
	}

	return rules.RevokedWithin(r.Stream, hint.Lifetime)
}

// mayUseSession reports whether the session can stand for a link. Under a lock it cannot: a revoked viewer
// may share its address with others.
func (r *Viewer) mayUseSession() bool {
	return r.Session != nil && r.Session.Admitted.Load() && !r.isLocked()
}

// noteAdmitted records what an allowed request shows about its session.
func (r *Viewer) noteAdmitted() {
	if !r.Session.Admitted.Load() && (r.IsPlaylist || !r.IsGuarded()) {
		r.Session.Admitted.Store(true)
	}
	if strings.EqualFold(path.Ext(r.URL.Path), ".mpd") {
		r.NoteUnlinked()
	}
}

// NoteUnlinked records that the viewer's playlist has no links of this peer: it is a DASH manifest, or its
// segments have another host name or the links of an upstream peer.
func (r *Viewer) NoteUnlinked() {
	if r.Session != nil && r.IsPlaylist {
		r.Session.Unlinked.Store(true)
	}
}
