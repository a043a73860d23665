package admin

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"

	"golang.org/x/time/rate"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/admin/jsonapi"
	"srsx/proxy/admin/srsapi"
	"srsx/proxy/inet/urltext"
	"srsx/proxy/origin/registration"
)

// guard enforces the access rules, and writes the audit log.
type guard struct {
	rules    atomic.Pointer[Access]
	origins  func() []lb.OriginStatus // their hosts may serve pages
	auditLog *slog.Logger             // ignores the log level
	logLimit *rate.Limiter            // for all lines that a caller without a token can cause
}

func newGuard(rules Access, origins func() []lb.OriginStatus, log *slog.Logger) *guard {
	g := &guard{origins: origins, auditLog: slog.New(anyLevel{log.Handler()}), logLimit: rate.NewLimiter(1, 20)}
	g.rules.Store(&rules)
	return g
}

func (g *guard) callerOf(r *http.Request) netip.AddrPort { return g.rules.Load().Trusted.ClientOf(r) }

// checkAddr enforces Access.From.
func (g *guard) checkAddr(r *http.Request) error {
	if g.rules.Load().allowsAddr(r) {
		return nil
	}
	err := jsonapi.Refuse(http.StatusForbidden, "this API does not serve your address")
	if isWrite(r) {
		g.audit(r, "", true, &jsonapi.Recorder{Err: err})
	}
	return err
}

// admitsAddr is checkAddr for a handler. If it returns false, it has sent the refusal.
func (g *guard) admitsAddr(w http.ResponseWriter, r *http.Request) bool {
	err := g.checkAddr(r)
	if err != nil {
		jsonapi.Reply(w, nil, err)
	}

	return err == nil
}

// handler enforces the access rules and audits each write.
func (g *guard) handler(handle http.HandlerFunc) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		rules := g.rules.Load()
		by, err := rules.admit(r)
		g.serveAudited(w, rules.withScope(r), by, err, handle)
	})
}

// serveAudited serves the caller named by, unless err refuses it.
func (g *guard) serveAudited(w http.ResponseWriter, r *http.Request, by string, err error, handle http.HandlerFunc) {
	if isWrite(r) {
		var outcome *jsonapi.Recorder
		outcome, r = jsonapi.Record(w, r)
		outcome.By = by
		w = outcome
		defer g.audit(r, by, err != nil, outcome)
	}
	if err != nil {
		jsonapi.Reply(w, nil, err)
		return
	}
	handle(w, r)
}

// audit logs a finished write. Refused writes are logged at a limited rate.
func (g *guard) audit(r *http.Request, by string, refused bool, outcome *jsonapi.Recorder) {
	attrs := append([]any{"method", r.Method, "path", r.URL.Path, "client", g.callerOf(r).String(), "by", by, "err", outcome.Err}, outcome.Details...)
	switch {
	case len(outcome.Warnings) > 0:
		g.auditLog.WarnContext(r.Context(), "changed by API", append(attrs, "warnings", outcome.Warnings)...)
	case !refused:
		g.auditLog.InfoContext(r.Context(), "changed by API", attrs...)
	case g.logLimit.Allow():
		g.auditLog.WarnContext(r.Context(), "change refused by API", attrs...)
	default:
	}
}

// checkAccess reports whether the caller may write.
func (g *guard) checkAccess(r *http.Request) (object, error) {
	write := r.Clone(r.Context())
	write.Method = http.MethodPut
	write.Header.Set("Content-Type", "application/json")
	_, err := g.rules.Load().admit(write)
	return jsonapi.WithData(object{"write": err == nil}), nil
}

// srsHandler is handler for SRS's API, whose tools use Basic authentication and JSONP.
func (g *guard) srsHandler(handle http.HandlerFunc) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		by, err := g.rules.Load().authenticateBasic(r)
		switch {
		case err == nil && !g.allowsPage(r, by):
			err = jsonapi.Refuse(http.StatusForbidden, "request comes from a page of another site")
		case err != nil && proxy.APIStatus(err) == http.StatusUnauthorized:
			w.Header().Set("WWW-Authenticate", `Basic realm="srsx"`)
		}
		g.serveAudited(w, r, by, err, handle)
	})
}

// allowsPage keeps web pages from using what a browser has by itself: its place on this host, or a
// saved password. CORS protects the password, but not from JSONP. Pages on this peer's host or an
// origin's, at any port, are the operator's own: SRS serves its console there.
func (g *guard) allowsPage(r *http.Request, by string) bool {
	page := r.Header.Get("Origin")
	site := r.Header.Get("Sec-Fetch-Site")
	switch {
	case bearer(r) != "", site == "none", site == "same-origin":
		return true
	case srsapi.Callback(r) != "":
		page = cmp.Or(page, r.Referer())
		if page == "" { // a page can hide its address, but not its browser
			return site == "" && !strings.HasPrefix(r.UserAgent(), "Mozilla/")
		}
	case page == "", by != thisHost:
		return true
	}
	u, err := url.Parse(page)
	if err != nil || u.Host == "" {
		return false
	}
	onThisPeer := strings.EqualFold(u.Hostname(), urltext.BareHost(r.Host))
	return onThisPeer || slices.ContainsFunc(g.origins(), func(o lb.OriginStatus) bool { return o.IP == u.Hostname() })
}

// mayRegister checks the token and refuses cross-site requests.
func (g *guard) mayRegister(r *http.Request) (by string, hasToken bool, err error) {
	access := g.rules.Load()
	by, hasToken, err = access.registration(r)
	if err != nil {
		return by, false, registration.WithRemedy(err, "end heartbeat.url in srs.conf with a slash and the value of -register-token or PROXY_HTTP_API_AUTH_TOKEN")
	}
	if !access.sameOrigin(r) {
		return by, false, jsonapi.Refuse(http.StatusForbidden, "request comes from a page of another site")
	}
	return by, hasToken, nil
}

// anyLevel is a handler that ignores the log level. Loggers derived by With do not.
type anyLevel struct{ slog.Handler }

// Enabled implements slog.Handler.
func (anyLevel) Enabled(context.Context, slog.Level) bool { return true }
