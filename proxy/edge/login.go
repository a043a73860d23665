package edge

import (
	"crypto/sha256"
	"slices"
	"strings"
)

// A login is what a viewer shows to an origin that has passwords of its own. Upstream sees only the pull,
// so a pull that has used a login serves only the viewers that have the same.
//
// An Authorization header may as well be meant for the edge's own rules, and must then not cost a pull
// for each user. So it goes upstream only after the pull of all viewers has failed. A login in the
// parameters cannot wait for that: by RTMP and SRT, MediaMTX takes seconds to refuse, and does not say why.

// isLoginParameter knows the names that MediaMTX reads from an RTMP address and from an SRT stream id.
func isLoginParameter(pair string) bool {
	name, _, _ := strings.Cut(pair, "=")
	return slices.Contains([]string{"user", "pass", "u", "s", "jwt"}, name)
}

// withLogin returns the request that goes upstream for a viewer. A configured query replaces the login in
// its parameters.
func (p *Pulls[S]) withLogin(req Request, authorization string) Request {
	login := ""
	if p.config.Query == "" && p.config.HasURLLogins != nil && p.config.HasURLLogins() {
		pairs := slices.DeleteFunc(strings.Split(req.Query, "&"), func(pair string) bool { return !isLoginParameter(pair) })
		login = strings.Join(pairs, "&")
	}
	if p.config.Query != ViewersQuery {
		req.Query = p.config.Query + login
	}
	req.Authorization = authorization
	if login != "" || authorization != "" {
		digest := sha256.Sum256([]byte(authorization + "\n" + login))
		req.login = string(digest[:])
	}
	return req
}
