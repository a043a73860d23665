package edge

import (
	"crypto/sha256"
	"slices"
	"strings"

	"srsx/proxy/origin/kind"
)

// A login is what a viewer shows to an origin that has passwords of its own. Upstream sees only the pull,
// so a pull that has used a login serves only the viewers that have the same.
//
// An Authorization header or a parameter such as token may as well be meant for the edge's own rules and hooks,
// and must then not cost a pull for each user. So it goes upstream only after the pull of all viewers has failed.
// What is surely a login does not wait for that: by RTMP and SRT, an origin may take seconds to refuse.

// attemptsOf returns the requests that go upstream for a viewer: first with what is surely a login, and then with
// all that may be one. A configured query replaces the login in its parameters.
func (p *Pulls[S]) attemptsOf(req Request) (first, second Request) {
	var upstream kind.Dialect
	if p.config.Query == "" && p.config.Fleet != nil {
		upstream = p.config.Fleet().Known
	}

	sure := upstream.LoginParameters
	possible := slices.Concat(sure, upstream.TokenParameters)
	if upstream.ChecksTokens {
		sure = possible
	}

	return p.withLogin(req, sure, ""), p.withLogin(req, possible, req.Authorization)
}

// withLogin returns a request whose login is a header and the parameters with these names.
func (p *Pulls[S]) withLogin(req Request, names []string, authorization string) Request {
	pairs := slices.DeleteFunc(strings.Split(req.Query, "&"), func(pair string) bool {
		name, _, _ := strings.Cut(pair, "=")
		return !slices.Contains(names, name)
	})
	login := strings.Join(pairs, "&")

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
