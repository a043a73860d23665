package admit

import (
	"cmp"
	"hash/maphash"
	"net/url"
	"strings"

	"srsx/proxy/http/hls/link"
	"srsx/proxy/origin/detect"
	"srsx/proxy/transport/hop"
	"srsx/proxy/transport/http1"
)

// IsFromPeer reports whether the client is another peer, which counts its viewers itself.
func (r *Viewer) IsFromPeer() bool { return r.Field(hop.Header) != "" }

// IsPull reports whether the client is the cache of another peer.
func (r *Viewer) IsPull() bool { return r.IsFromPeer() && r.Field("User-Agent") == http1.PullAgent }

// visitor describes the request for the table of viewers.
func (r *Viewer) visitor() Visitor {
	// Without a fresh link, only a playlist's own address has the token that a new session needs.
	isEntry := r.IsPlaylist && !r.Hinted
	canBeAdmitted := isEntry || r.Hint.Fresh || !r.HasGuard
	if r.IsFromPeer() { // one session for its pull, which no viewer on its host shares
		return Visitor{Agent: uint32(hash(hop.Header)), MayOpen: r.IsPlaylist && canBeAdmitted}
	}

	marks := Marks{
		ID: hash(r.ViewerID), Key: hash(r.revocable()), Agent: uint32(hash(r.Field("User-Agent"))), Playback: uint32(hash(r.playback())),
	}
	namesViewer := r.IsPlaylist || r.ViewerID != ""
	return Visitor{
		Marks:       marks,
		MayOpen:     namesViewer && canBeAdmitted,
		IsPlaylist:  r.IsPlaylist,
		FollowsLink: !isEntry,
	}
}

// hash returns a text's value in [Marks]. The empty text gives zero.
func hash(text string) uint64 {
	if text == "" {
		return 0
	}
	return maphash.String(seed, text)
}

// playback returns the id that the player, an edge or the origin has given to this playback, or "".
func (r *Viewer) playback() string {
	id := cmp.Or(r.Field("X-Playback-Session-Id"), r.ReturnID, detect.Any().Sessions.ValueIn(r.Params))
	// SRS makes another context for each rendition, and one viewer may play two at once.
	if id == "" && r.Params.Has(link.ContextParam) && link.IsOwnFile(r.Stream, r.URL.Path) {
		return r.Params.Get(link.ContextParam)
	}
	return id
}

// ViewerTag returns the parameter that the viewer's links get, with its separator, or "".
func (r *Viewer) ViewerTag() string {
	if r.ViewerID == "" {
		return ""
	}
	return "&" + link.ViewerParam + "=" + strings.ReplaceAll(url.QueryEscape(r.ViewerID), "+", "%20")
}
