package hls

import (
	"time"

	"srsx/lb"
	"srsx/proxy"
)

// Rules are the access rules. Unlike the hooks, they also decide on a playlist with a hint.
// Otherwise one link would renew itself for ever, after its key or signature is gone.
type Rules interface {
	// Credentials returns the part of a viewer's query that links to playlists must keep.
	Credentials(query string) string
	// Revocable returns the credential in a viewer's query that can be revoked, or "".
	Revocable(query string) string
	CheckLink(proxy.Request) error
	// NeedsStreamKey reports whether stream keys guard the viewers of a stream.
	NeedsStreamKey(lb.Stream) bool
	// RevokedWithin reports whether one of those keys was revoked that long ago or later.
	RevokedWithin(lb.Stream, time.Duration) bool
}

// checkLink applies the rules to a playlist with a hint, once per session. Where stream keys guard the
// stream, it checks every playlist and every key each time: a key may be revoked while another viewer at
// the same address keeps the session open.
func (r *request) checkLink() error {
	rules := r.server.config.Rules
	isRevocable := r.revocable() != ""
	mayHaveKey := r.isPlaylist || isRevocable
	if rules == nil || !mayHaveKey {
		return nil
	}
	check := func() error {
		play := r.playRequest(r.stream)
		if source := r.server.sourceOf(r.stream, r.URL); source != r.stream {
			play.Forms = []lb.Stream{source} // a rendition may have a stricter rule than its master
		}
		return rules.CheckLink(play)
	}
	switch {
	case isRevocable, r.isLocked():
		return check()
	case r.hinted && r.isPlaylist:
		return r.once(r.grantFor(r.stream, byLink), check)
	default:
		return nil
	}
}

// credentialsFor returns the viewer's credentials, unless the origin has put them in the link.
func (r *rewriter) credentialsFor(l originURI) string {
	if r.rules == nil {
		return ""
	}
	if own := r.rules.Credentials(r.viewer.query); own != r.rules.Credentials(l.query) {
		return own
	}
	return ""
}
