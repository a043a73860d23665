package admit

import (
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/http/hls/admit/session"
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
func (r *Viewer) checkLink() error {
	rules := r.gate.Rules
	isRevocable := r.revocable() != ""
	mayHaveKey := r.IsPlaylist || isRevocable
	if rules == nil || !mayHaveKey {
		return nil
	}

	check := func() error {
		play := r.PlayRequest(r.Stream)
		if source := r.gate.Sessions.SourceOf(r.Stream, r.URL); source != r.Stream {
			play.Forms = []lb.Stream{source} // a rendition may have a stricter rule than its master
		}
		return rules.CheckLink(play)
	}

	switch {
	case isRevocable, r.isLocked():
		return check()
	case r.Hinted && r.IsPlaylist:
		return r.once(r.grantFor(r.Stream, session.ByLink), check)
	default:
		return nil
	}
}
