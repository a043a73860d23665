package edge

import (
	"crypto/sha256"
	"slices"
	"strconv"
	"strings"
	"time"

	"srsx/proxy/origin/kind"
)

// A login is what a viewer shows to an origin that has passwords of its own. Upstream sees only the pull,
// so a pull that has used a login serves only the viewers that have the same.
//
// An Authorization header or a parameter such as token may as well be meant for the edge's own rules and hooks,
// and must then not cost a pull for each user. So it goes upstream only after the pull of all viewers has failed.
// What is surely a login does not wait for that: by RTMP and SRT, an origin may take seconds to refuse.

// tokenPeriod is how long a pull with a token takes new viewers. Only upstream knows when that token expires.
const tokenPeriod = 10 * time.Second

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

	first = p.withLogin(req, sure, "")
	second = p.withLogin(req, possible, req.Authorization)

	if parametersOf(req.Query, upstream.TokenParameters) != "" || strings.HasPrefix(req.Authorization, "Bearer ") {
		period := strconv.FormatInt(time.Now().Truncate(tokenPeriod).Unix(), 10)
		if first.login == second.login {
			first.login += period
		}
		second.login += period
	}

	return first, second
}

// parametersOf returns the part of a query that has these names.
func parametersOf(query string, names []string) string {
	pairs := slices.DeleteFunc(strings.Split(query, "&"), func(pair string) bool {
		name, _, _ := strings.Cut(pair, "=")
		return !slices.Contains(names, name)
	})

	return strings.Join(pairs, "&")
}

// withLogin returns a request whose login is a header and the parameters with these names.
func (p *Pulls[S]) withLogin(req Request, names []string, authorization string) Request {
	login := parametersOf(req.Query, names)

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
