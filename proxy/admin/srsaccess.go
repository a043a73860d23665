package admin

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/session/identify"
)

// OriginAuth holds user:password for origins whose API wants Basic authentication.
type OriginAuth struct {
	Default string            // callers of SRS's API may use it too, as they do at SRS
	ByID    map[string]string // by server id or device id
}

func (a OriginAuth) of(o lb.Origin) string {
	return cmp.Or(a.ByID[string(o.ID)], a.ByID[o.DeviceID], a.Default)
}

// credentialsFor returns user:password for an origin: the configured ones, or else the caller's.
// A token of this peer never goes to an origin.
func (a Access) credentialsFor(o lb.Origin, r *http.Request) string {
	auth := a.Origins.of(o)
	user, password, given := r.BasicAuth()
	if _, isToken := a.find(password, addrOf(r)); auth == "" && given && !isToken && fromThisHost(r) {
		return user + ":" + password
	}
	return auth
}

// guardSRS is [Server.guard] for SRS's API, whose tools use Basic authentication and JSONP.
func (s *Server) guardSRS(handle http.HandlerFunc) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		by, err := s.rules.Load().authenticateBasic(r)
		switch {
		case err == nil && !s.allowsPage(r, by):
			err = refuse(http.StatusForbidden, "request comes from a page of another site")
		case err != nil && proxy.APIStatus(err) == http.StatusUnauthorized:
			w.Header().Set("WWW-Authenticate", `Basic realm="srsx"`)
		}
		s.serveAudited(w, r, by, err, handle)
	})
}

// authenticateBasic also accepts the origins' user and password, and a token as any user's password.
func (a Access) authenticateBasic(r *http.Request) (by string, err error) {
	user, password, _ := r.BasicAuth()
	if password != "" && secretsEqual(user+":"+password, a.Origins.Default) {
		return "origin-api-auth", nil
	}
	if _, isToken := a.find(password, addrOf(r)); isToken {
		r = r.Clone(r.Context())
		r.Header.Set("Authorization", "Bearer "+password)
	}
	return a.authenticate(r)
}

// allowsPage keeps web pages from using what a browser has by itself: its place on this host, or a
// saved password. CORS protects the password, but not from JSONP. Pages on this peer's host or an
// origin's, at any port, are the operator's own: SRS serves its console there.
func (s *Server) allowsPage(r *http.Request, by string) bool {
	page := r.Header.Get("Origin")
	switch site := r.Header.Get("Sec-Fetch-Site"); {
	case bearer(r) != "", site == "none", site == "same-origin":
		return true
	case callbackOf(r) != "":
		page = cmp.Or(page, r.Referer())
		if page == "" { // a page can hide its address, but not its browser
			return site == "" && !strings.HasPrefix(r.UserAgent(), "Mozilla/")
		}
	case page == "", by != thisHost:
		return true
	}
	u, err := url.Parse(page)
	return err == nil && u.Host != "" && (strings.EqualFold(u.Hostname(), identify.BareHost(r.Host)) ||
		slices.ContainsFunc(s.config.Balancer.Origins(), func(o lb.OriginStatus) bool { return o.IP == u.Hostname() }))
}
