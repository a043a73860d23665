package continuity

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"

	"srsx/proxy/http/hls/link"
	"srsx/proxy/origin/detect"
)

// Requests with the same credentials share their last playlist. But an origin may also make a token from
// the viewer's address, as nginx's secure_link does. Once a playlist has shown such a token, each viewer
// is an audience of its own.

// noteTokens makes a playlist personal if its links have a parameter that the request lacks.
func (p *playlist) noteTokens(r Request, fresh *view) {
	_, query, hasQuery := strings.Cut(fresh.last().URI, "?")
	if !hasQuery || p.isPersonal.Load() {
		return
	}

	for param := range strings.SplitSeq(query, "&") {
		name, _, _ := strings.Cut(param, "=")
		isManagedByPeers := name == link.ContextParam || detect.Any().Sessions.IsParameter(name) || strings.HasPrefix(name, link.HintParam)
		if !isManagedByPeers && !strings.Contains(r.Query, param) {
			p.isPersonal.Store(true)
		}
	}
}

// audienceOf returns the name under which a request's last playlist is stored.
func (p *playlist) audienceOf(r Request) string {
	if !p.isPersonal.Load() || !r.Client.IsValid() {
		return r.Audience
	}

	sum := sha256.Sum256([]byte(r.Audience + r.Client.String() + link.Separator + r.UserAgent))
	return hex.EncodeToString(sum[:16])
}

// viewOf returns a request's last playlist, or nil. A shared one dates from before the first token. p.mu is held.
func (p *playlist) viewOf(r Request) *view {
	if own := p.views[p.audienceOf(r)]; own != nil {
		return own
	}

	return p.views[r.Audience]
}

func isOnlyContext(query string) bool {
	return strings.HasPrefix(query, link.ContextParam+"=") && !strings.Contains(query, "&")
}
