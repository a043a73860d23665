package webrtc

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"sync"
	"time"

	"srsx/lb"
	"srsx/proxy"
)

const (
	allowOrigin      = "Access-Control-Allow-Origin"
	allowCredentials = "Access-Control-Allow-Credentials" //nolint:gosec // a header's name
	exposeHeaders    = "Access-Control-Expose-Headers"
	requestMethod    = "Access-Control-Request-Method"

	policyTTL     = 10 * time.Second
	policyTimeout = time.Second
	maxPolicies   = 1024 // per policyTTL; clients choose the keys
	maxPolicyKey  = 1024 // bytes
)

// corsPolicy holds the headers that decide whether a site may read a response.
type corsPolicy struct{ site, credentials string }

func policyOf(h http.Header) corsPolicy {
	return corsPolicy{h.Get(allowOrigin), h.Get(allowCredentials)}
}

// apply sets the headers. The zero policy allows every site, without credentials.
func (p corsPolicy) apply(h http.Header) {
	h.Set(allowOrigin, cmp.Or(p.site, "*"))
	h.Del(allowCredentials)
	if p.credentials != "" {
		h.Set(allowCredentials, p.credentials)
	}
}

// policyCache shares an origin's answer among the requests of one site.
type policyCache struct {
	mu       sync.Mutex
	policies map[string]func() corsPolicy // guarded by mu
	since    time.Time                    // guarded by mu
}

// get calls ask once per key and policyTTL. Beyond the limits it returns the zero policy.
func (c *policyCache) get(key string, ask func() corsPolicy) corsPolicy {
	c.mu.Lock()
	if time.Since(c.since) > policyTTL {
		c.policies = make(map[string]func() corsPolicy)
		c.since = time.Now()
	}
	if c.policies[key] == nil && len(c.policies) < maxPolicies && len(key) <= maxPolicyKey {
		c.policies[key] = sync.OnceValue(ask)
	}
	policy := c.policies[key]
	c.mu.Unlock()
	if policy == nil {
		return corsPolicy{}
	}
	return policy()
}

// setCORS gives this peer's own responses the policy of the origins: preflights, refusals, and an
// edge's answers. A response from an origin may replace it.
func (s *Server) setCORS(h http.Header, r *http.Request) {
	var policy corsPolicy
	if site := r.Header.Get("Origin"); site != "" && (r.Method != http.MethodOptions || r.Header.Get(requestMethod) != "") {
		policy = s.policies.get(r.Host+" "+site, func() corsPolicy { return s.askPolicy(r) })
	}
	policy.apply(h)
	h.Set(exposeHeaders, "Location, Link, ETag, Accept-Patch, Accept-Post, Content-Length, Date, Retry-After")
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
		"Origin": {r.Header.Get("Origin")}, requestMethod: {http.MethodPost},
	}}
	origin := origins[at].Origin
	path := fill(cmp.Or(s.config.PathsOf(origin).WHEP, "/rtc/v1/whep/"), lb.DefaultVHost, lb.Stream{App: "live", Name: "livestream"})
	resp, err := s.forward(ctx, ask, origin, path, "", nil)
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
	h.Set("Access-Control-Allow-Methods", methods)
	if asked := r.Header.Get("Access-Control-Request-Headers"); asked != "" {
		h.Set("Access-Control-Allow-Headers", asked)
	}
	h.Set("Access-Control-Max-Age", "86400")
	h.Set("Accept-Post", "application/sdp")
	h.Set("Accept-Patch", fragmentType)
	h.Set("Allow", methods)
	writeBody(w, http.StatusOK, nil)
}
