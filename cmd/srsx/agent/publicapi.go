package agent

import (
	"net/http"
	"slices"

	"srsx/cmd/srsx/agent/site"
	"srsx/lb"
	"srsx/proxy/edgelink"
	"srsx/proxy/http/httpstream/pages"
	"srsx/proxy/webrtc"
)

// publicAPI serves -api: SRS's API, the link of edges, and the signalling of WebRTC.
type publicAPI struct {
	routes *http.ServeMux // all but WebRTC
	shared []uint16       // the ports that -http has too
	site   *site.Site
	webrtc *webrtc.Server // nil if off
	pages  *pages.Server  // nil if off
}

func (a *agent) newPublicAPI() *publicAPI {
	api := &publicAPI{routes: http.NewServeMux(), shared: a.config.SharedPorts(), site: a.site, webrtc: a.webrtc}

	for _, pattern := range []string{"/api/{$}", "/api/v1/", "GET /console/"} { // api and console may also be apps
		api.routes.Handle(pattern, a.admin.SRS())
	}
	api.routes.Handle("GET "+edgelink.Path, a.hub)

	if a.config.OriginPages {
		api.pages = pages.New(pages.Config{
			Origins: a.balancer, Profiles: a.kinds, Gate: a.router.Gate, Log: a.log, VHosts: a.vhosts.With(a.balancer),
			Trusted: a.config.TrustedBy("http"), Uplink: &a.uplink, WithoutSecrets: a.guard.Keys().Remove,
		})
	}

	return api
}

func (api *publicAPI) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if api.hasRoute(r) || api.webrtc == nil {
		api.routes.ServeHTTP(w, r)
		return
	}

	mayBePage := api.pages != nil && r.Method == http.MethodGet && !webrtc.IsSignalling(r)
	if mayBePage && api.pages.Serve(w, pages.Request{Request: r, Port: lb.API}) { //nolint:contextcheck // the request carries it
		return
	}

	api.site.NoteArrival("api", r)
	api.webrtc.ServeHTTP(w, r)
}

// Takes implements [http1.API].
func (api *publicAPI) Takes(port uint16, r *http.Request) bool {
	return slices.Contains(api.shared, port) && (webrtc.IsSignalling(r) || api.hasRoute(r))
}

func (api *publicAPI) hasRoute(r *http.Request) bool {
	_, pattern := api.routes.Handler(r)
	return pattern != ""
}
