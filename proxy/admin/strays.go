package admin

import (
	"net/http"
	"path"
	"strings"

	"srsx/proxy/admin/jsonapi"
	"srsx/proxy/origin/registration"
)

// SRS ignores the answer to a heartbeat, so the operator never sees a 404. The peer therefore accepts
// extra slashes in the URLs of srs.conf, and reports a heartbeat at any other path.

// withCleanOriginPath removes trailing and double slashes from the path of a heartbeat or a hook.
func withCleanOriginPath(r *http.Request) *http.Request {
	clean := path.Clean(r.URL.Path)
	isFromOrigin := strings.HasPrefix(clean, registerPath) || strings.HasPrefix(clean, hooksPath)
	if !isFromOrigin || clean == r.URL.Path || strings.Contains(r.URL.Path, "..") {
		return r
	}
	r = r.Clone(r.Context())
	r.URL.Path = clean
	r.URL.RawPath = ""
	return r
}

// reportStray reports a request to an unknown path, if it is a heartbeat. It does not repeat the path,
// which may hold a token.
func (a *registerAPI) reportStray(r *http.Request) {
	if r.Method != http.MethodPost || !a.rates.Of(a.guard.callerOf(r).Addr()).Allow() {
		return
	}
	var beat registration.Heartbeat
	err := jsonapi.Decode(r, &beat)
	if err != nil || beat.Name() == "" {
		return
	}
	refusal := jsonapi.Refuse(http.StatusNotFound, "the heartbeat's URL has a wrong path")
	a.reportRefusal(r, beat, registration.WithRemedy(refusal, "set heartbeat.url in srs.conf to "+a.url+registerPath+", and append /TOKEN if there is one"))
}
