package edge

import (
	"crypto/sha256"
	"slices"
	"strings"

	"srsx/lb"
)

// A login is what a viewer shows to an origin that has passwords of its own: an Authorization header,
// or the parameters of [isLoginParameter]. Upstream sees only the pull, so a pull that has used a login
// serves only the viewers that have the same.
//
// The edge first tries the pull of all viewers. A login may as well be meant for the edge's own
// rules or hooks, and must then not cost a pull for each user.

// isLoginParameter knows the names that MediaMTX reads from an RTMP address and from an SRT stream id.
func isLoginParameter(pair string) bool {
	name, _, _ := strings.Cut(pair, "=")
	return slices.Contains([]string{"user", "pass", "u", "s", "jwt"}, name)
}

// splitLogin returns a viewer's request for the pull of all viewers, and for the pull of its login.
// If it has no login, own.login is empty.
func (p *Pulls[S]) splitLogin(req Request) (shared, own Request) {
	var login []string
	if p.config.Query != ViewersQuery {
		login = slices.DeleteFunc(strings.Split(req.Query, "&"), func(pair string) bool { return !isLoginParameter(pair) })
		req.Query = p.config.Query
	}
	shared = req
	shared.Authorization = ""
	if len(login) == 0 && req.Authorization == "" {
		return shared, shared
	}
	own = req
	own.Query = strings.Trim(req.Query+"&"+strings.Join(login, "&"), "&")
	digest := sha256.Sum256([]byte(req.Authorization + "\n" + strings.Join(login, "&")))
	own.login = string(digest[:])
	return shared, own
}

// needsLogin reports whether upstream is known to refuse a stream without one. MediaMTX delays each
// refusal, so later viewers skip that attempt.
func (p *Pulls[S]) needsLogin(stream lb.Stream) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.logins[stream] > 0
}
