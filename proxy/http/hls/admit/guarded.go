package admit

import (
	"net/url"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/access"
	"srsx/proxy/gate/show"
	"srsx/proxy/http/hls/link"
)

// The links of a guarded stream are the same for all viewers, so that caches share them, and cannot be
// revoked. Each therefore opens one file, and a session that a link has opened gives nothing more.

// Guards reports whether a file needs permission, as one of its stream or of a rendition. It counts only if
// [route.File.HasGuard] is true.
func (g *Gate) Guards(stream lb.Stream, file *url.URL) bool {
	return g.Audience(stream) != access.Everyone || g.Audience(g.ownerOf(stream, file)) != access.Everyone
}

// IsGuarded reports whether the file needs permission.
func (r *Viewer) IsGuarded() bool { return r.HasGuard && r.gate.Guards(r.Stream, r.URL) }

// isLocked reports whether stream keys guard the file.
func (r *Viewer) isLocked() bool {
	rules := r.gate.Rules
	if rules == nil || !r.HasGuard {
		return false
	}
	return rules.NeedsStreamKey(r.Stream) || rules.NeedsStreamKey(r.gate.ownerOf(r.Stream, r.URL))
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

// hasExpired reports whether the link of a guarded segment is too old.
func (r *Viewer) hasExpired() bool { return !r.Hint.Fresh && !r.IsPlaylist && r.IsGuarded() }

// A manifest names its files by templates, so they can have no links. They repeat the viewer's own parameters instead.

// NoteManifest records that the viewer's parameters have brought a manifest.
func (r *Viewer) NoteManifest() {
	if r.Session != nil && r.IsGuarded() && !r.IsLinked() { // else the parameters alone may prove nothing
		r.Session.Grants.Add(r.manifestGrant())
	}
}

// FollowsManifest reports whether the request has the parameters of a viewer that NoteManifest has recorded.
func (r *Viewer) FollowsManifest() bool { return r.hasGrant(r.manifestGrant()) }

func (r *Viewer) manifestGrant() Grant {
	return Grant{Stream: r.Stream, Query: link.QueryOfViewer(r.URL.RawQuery), Kind: ByManifest}
}

// Rules are the access rules. Unlike the hooks, they also decide on a playlist with a hint.
// Otherwise one link would renew itself for ever, after its key or signature is gone.
type Rules interface {
	// Credentials returns the part of a viewer's query that links to playlists must keep.
	Credentials(query string) string
	// Revocable returns the credential in a viewer's query that can be revoked, or "".
	Revocable(query string) string
	CheckLink(proxy.Request) error
	// GrantLink is CheckLink by this peer's own rules, with the grant.
	GrantLink(proxy.Request) (proxy.Grant, error)
	// IsPublic reports whether all clients may get the file at a path.
	IsPublic(file string) bool
	// NeedsStreamKey reports whether stream keys guard the viewers of a stream.
	NeedsStreamKey(lb.Stream) bool
}

// Credentials implements [link.Viewer].
func (r *Viewer) Credentials(query string) string {
	if r.gate.Rules == nil {
		return ""
	}

	return r.gate.Rules.Credentials(query)
}

// checkLink applies the rules to a playlist with a hint, once per session. Where stream keys guard the
// stream, it checks every playlist and every key each time: a key may be revoked while another viewer at
// the same address keeps the session open.
func (r *Viewer) checkLink() error {
	rules := r.gate.Rules
	isRevocable := r.revocable() != ""
	mayHaveKey := r.IsPlaylist || isRevocable || (!r.Hinted && r.isLocked() && r.FollowsManifest())
	if rules == nil || !mayHaveKey {
		return nil
	}

	check := func() error { return rules.CheckLink(r.linkRequest()) }

	switch {
	case isRevocable, r.isLocked():
		return check()
	case r.Hinted && r.IsPlaylist:
		return r.once(r.grantFor(r.Stream, ByLink), check)
	default:
		return nil
	}
}

// linkRequest also names the rendition, if the file is one. That may have a stricter rule than its master.
func (r *Viewer) linkRequest() proxy.Request {
	play := r.PlayRequest(r.Stream)
	if owner := r.gate.ownerOf(r.Stream, r.URL); owner != r.Stream {
		play.Forms = []lb.Stream{owner}
	}

	return play
}

// checkRendition applies the rules of a linked rendition again for each of its shows.
func (r *Viewer) checkRendition(of show.ID) error {
	if r.gate.Rules == nil || !r.Hinted || of == "" || link.IsOwnFile(r.Stream, r.URL.Path) {
		return nil
	}

	grant := r.grantFor(r.Stream, ByLink)
	grant.Show = of

	return r.once(grant, func() error {
		play := r.linkRequest()
		if play.Forms == nil {
			return nil
		}

		play.Show = string(of)

		return r.gate.Rules.CheckLink(play)
	})
}
