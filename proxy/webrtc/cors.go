package webrtc

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/permits"
	"srsx/proxy/transport/cors"
)

const maxPolicyKey = 1024 // bytes; an origin may repeat the site, and its answer is stored

// corsPolicy holds the headers that decide whether a site may read a response.
type corsPolicy struct{ site, credentials string }

func policyOf(h http.Header) corsPolicy {
	return corsPolicy{h.Get(cors.AllowOrigin), h.Get(cors.AllowCredentials)}
}

// apply sets the headers. The zero policy allows every site, without credentials.
func (p corsPolicy) apply(h http.Header) {
	h.Set(cors.AllowOrigin, cmp.Or(p.site, "*"))
	h.Del(cors.AllowCredentials)
	if p.credentials != "" {
		h.Set(cors.AllowCredentials, p.credentials)
	}
}

type policyKey struct{ host, site string }

// policyCache shares an origin's answer among the requests of one site.
type policyCache = cors.Cache[policyKey, corsPolicy]

func newPolicyCache() *policyCache {
	return cors.NewCache[policyKey, corsPolicy](cors.Config{Size: 1024, TTL: 10 * time.Second, Rate: 100, Burst: 1024})
}

// setCORS gives this peer's own responses the policy of the origins: preflights, refusals, and an
// edge's answers. A response from an origin may replace it.
func (s *Server) setCORS(h http.Header, r *http.Request) {
	var policy corsPolicy
	site := r.Header.Get("Origin")
	isDiscovery := r.Method == http.MethodOptions && r.Header.Get(cors.RequestMethod) == ""
	needsPolicy := !isDiscovery || s.config.StrictCORS
	if site != "" && needsPolicy && len(r.Host)+len(site) < maxPolicyKey {
		// A failure counts as an answer: the zero policy.
		ask := func() (corsPolicy, bool) { return s.askPolicy(r), true }
		policy = s.policies.GetAnonymous(policyKey{r.Host, site}, ask)
	}
	if policy.site != "" || !s.config.StrictCORS {
		policy.apply(h)
	}
	h.Set(cors.ExposeHeaders, "Location, Link, ETag, Accept-Patch, Accept-Post, Content-Length, Date, Retry-After")
	h.Set("Vary", "Origin")
}

// askPolicy sends a preflight to any origin, because a preflight must not place a stream. Other
// clients share the result, so only the site and the host come from r.
func (s *Server) askPolicy(r *http.Request) corsPolicy {
	origins := s.config.Finder.Origins()
	at := slices.IndexFunc(origins, func(o lb.OriginStatus) bool { return o.State != lb.Down && len(o.Endpoints.API) > 0 })
	if at < 0 {
		return corsPolicy{}
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), policyTimeout)
	defer cancel()
	ask := &http.Request{Method: http.MethodOptions, Host: r.Host, RemoteAddr: r.RemoteAddr, Header: http.Header{
		"Origin": {r.Header.Get("Origin")}, cors.RequestMethod: {http.MethodPost},
	}}
	origin := origins[at].Origin
	path := fill(cmp.Or(s.config.PathsOf(origin).WHEP, "/rtc/v1/whep/"), lb.DefaultVHost, lb.Stream{App: "live", Name: "livestream"})
	resp, err := s.forward(ctx, permits.Probe(), ask, origin, path, "", nil)
	if err != nil {
		s.config.Log.DebugContext(ctx, "preflight at origin failed", "origin", origin.ID, "err", proxy.ReasonText(err))
		return corsPolicy{}
	}
	return policyOf(resp.header)
}

// serveOptions answers a preflight or a client's discovery (RFC 9725 section 4.2).
func serveOptions(w http.ResponseWriter, r *http.Request) {
	const methods = "POST, PATCH, DELETE, OPTIONS"
	h := w.Header()
	h.Set(cors.AllowMethods, methods)
	if asked := r.Header.Get(cors.RequestHeaders); asked != "" {
		h.Set(cors.AllowHeaders, asked)
	}
	h.Set(cors.MaxAge, cors.OneDay)
	h.Set("Accept-Post", "application/sdp")
	h.Set("Accept-Patch", fragmentType)
	h.Set("Allow", methods)
	writeBody(w, http.StatusOK, nil)
}
