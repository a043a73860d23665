package origintest

import (
	"encoding/json"
	"net/http"
	"strconv"
	"strings"
)

// api imitates the HTTP API of SRS.
func (o *Origin) api(w http.ResponseWriter, r *http.Request) {
	switch {
	case r.URL.Path == "/api/v1/versions":
		o.answer(w, "data", map[string]any{"major": 7, "minor": 0, "revision": 18, "version": Version})
	case r.URL.Path == "/api/v1/streams/" && o.config.ListStreams:
		o.answer(w, "streams", o.pageOfStreams(r))
	case r.URL.Path == "/api/v1/streams" && o.config.ListStreams:
		target := *r.URL
		target.Path += "/"
		http.Redirect(w, r, target.RequestURI(), http.StatusFound)
	case r.Method == http.MethodDelete && strings.HasPrefix(r.URL.Path, "/api/v1/clients/c"):
		o.hub.unpublish(strings.TrimPrefix(r.URL.Path, "/api/v1/clients/c")) // SRS also closes the connection
		o.answer(w, "data", nil)
	case strings.HasPrefix(r.URL.Path, "/api/v1/clients/c"):
		o.answer(w, "client", map[string]any{"type": "fmle-publish"})
	default:
		http.NotFound(w, r)
	}
}

// answer sends a value in the envelope that all answers of the API have.
func (o *Origin) answer(w http.ResponseWriter, field string, value any) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(map[string]any{"code": 0, "server": o.Server(), "service": o.Service(), "pid": o.PID(), field: value})
}

// pageOfStreams lists streams that have a publisher or a player. As at SRS, count is at least 10.
func (o *Origin) pageOfStreams(r *http.Request) []map[string]any {
	start, _ := strconv.Atoi(r.FormValue("start"))
	count, _ := strconv.Atoi(r.FormValue("count"))
	streams := []map[string]any{}
	for i, s := range o.hub.list() {
		if i < start || i >= start+max(count, 10) {
			continue
		}
		publish := map[string]any{"active": s.published}
		if s.published {
			publish["cid"] = "c" + s.key
		}
		streams = append(streams, map[string]any{
			"id": "vid-" + s.key, "name": s.name + o.config.ListedExt, "vhost": "vid-default", "app": s.app,
			"tcUrl": "rtmp://" + o.RTMP() + "/" + s.app, "url": "/" + s.key, "publish": publish,
		})
	}
	return streams
}
