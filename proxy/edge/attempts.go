package edge

import (
	"errors"
	"net/http"
	"slices"
	"strings"

	"srsx/proxy"
	"srsx/proxy/origin/kind"
)

// Upstream sees only the pull, and may admit it for anything that it says about a viewer. So a pull that viewers
// share says nothing about any of them. If upstream refuses that pull, each viewer gets its own, as at a proxy.
//
// The one exception is a login at an origin with passwords. It does not run out, so the viewers with the same login
// share a pull.

// attemptsOf returns the requests that may go upstream for a viewer. Each is for the case that upstream has refused
// those before it. A configured query replaces the viewer's parameters.
func (p *Pulls[S]) attemptsOf(req Request) (attempts []Request) {
	if p.config.isSolo {
		req.Query = p.config.Query
		return []Request{req}
	}

	var upstream kind.Dialect
	if p.config.Query == "" && p.config.Fleet != nil {
		upstream = p.config.Fleet().Known
	}

	own := req
	own.isOwn = true
	if p.config.Query != "" {
		own.Query = p.config.Query
	}

	// What is surely a login or a token waits for no refusal: by RTMP and SRT, an origin may take seconds for that.
	sure := upstream.LoginParameters
	if upstream.ChecksTokens {
		sure = slices.Concat(sure, upstream.TokenParameters)
	}

	login := parametersOf(req.Query, sure)
	if parametersOf(login, upstream.TokenParameters) != "" {
		return []Request{own}
	}

	shared := Request{Stream: req.Stream, Upstream: req.Upstream, Variant: req.Variant, Hops: req.Hops, show: req.show, payer: req.payer}
	shared.Query = p.config.Query + login
	attempts = append(attempts, shared)

	if strings.HasPrefix(req.Authorization, "Basic ") {
		shared.Authorization = req.Authorization
		attempts = append(attempts, shared)
	}

	hasMoreToShow := own.Query != shared.Query || own.Authorization != shared.Authorization || own.Page != "" || own.Client.IsValid()
	if hasMoreToShow {
		attempts = append(attempts, own)
	}

	return attempts
}

// parametersOf returns the part of a query that has these names.
func parametersOf(query string, names []string) string {
	pairs := slices.DeleteFunc(strings.Split(query, "&"), func(pair string) bool {
		name, _, _ := strings.Cut(pair, "=")
		return !slices.Contains(names, name)
	})

	return strings.Join(pairs, "&")
}

// isDenial reports whether upstream may have refused a pull for what it has shown. After any other failure, the
// viewers of an open stream must not end up with a pull each.
func isDenial(err error) bool {
	switch proxy.RefusalOf(err).Status {
	case http.StatusUnauthorized, http.StatusForbidden:
		return true
	case http.StatusNotFound:
		return false
	default:
		return errors.Is(err, proxy.ErrRefused) || errors.Is(err, proxy.ErrOriginClosed)
	}
}
