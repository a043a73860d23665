package hls

import (
	"errors"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"

	"srsx/proxy"
	"srsx/proxy/http/hls/fetch"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/origin/detect"
)

// Upstream may give a file for anything that a request says about a viewer: its parameters, its address or its page.
// So the fetches that viewers share say nothing of that. If upstream refuses them, a viewer gets fetches of its own, and
// its own session at the origin. Its links repeat its query. The origin thus decides on each viewer, as behind a proxy.

// lookUpForViewer returns the file that all viewers share, or else the viewer's own.
func (r *request) lookUpForViewer() lookup {
	if r.server.config.UpstreamQuery != "" { // it stands for all viewers
		return r.lookUpByHeader()
	}

	shared := r.resource

	if !r.hasOwnSession() {
		found := r.lookUpByHeader()
		if !r.mayGetMore(found) {
			return found
		}

		found.item.Release()
	}

	r.resource = r.ownResource(shared)

	return r.lookUpByHeader()
}

// hasOwnSession reports whether the file needs a session at MediaMTX, and the edge has only this viewer's.
func (r *request) hasOwnSession() bool {
	isInSession := !link.IsEntry(r.URL.Path) && detect.Any().FolderFiles.Has(path.Base(r.URL.Path))
	if !isInSession || r.resource.hasSession() {
		return false
	}

	own := *r.resource
	own.viewer = r.viewerKey()

	return own.hasSession()
}

// viewerKey stands for all that an own fetch says about the viewer.
func (r *request) viewerKey() fetch.Key {
	return fetch.Digest(r.resource.viewerQuery, r.Client.Addr().String(), r.Field("Referer"))
}

// mayGetMore reports whether upstream might answer the viewer's own request in another way than the shared one.
func (r *request) mayGetMore(shared lookup) bool {
	hasQuery := r.resource.viewerQuery != ""

	switch {
	case shared.err != nil:
		return errors.Is(shared.err, proxy.ErrRefused)
	case shared.otherForm != "":
		return false
	case shared.status == http.StatusOK:
		return hasQuery && slices.ContainsFunc(shared.sections, link.ReadsQuery)
	case fetch.IsDenial(shared.status):
		return hasQuery || r.Field("Authorization") == "" // a login has had its answer
	default: // a guard may also hide a file, or lead to a page
		return hasQuery && !link.HasHint(shared.location)
	}
}

// ownResource returns a file as upstream sends it to this viewer.
func (r *request) ownResource(shared *resource) *resource {
	header := make(http.Header)
	for _, field := range r.server.fetcher.Client.Forward(r.Request, "").Header {
		if namesClient(field.Name) || field.Name == "Referer" {
			header.Add(field.Name, field.Value)
		}
	}

	viewer := r.viewerKey()
	own := shared.withHeader(header, "viewer "+string(viewer[:]))
	own.viewer = viewer

	// The origin would have written the viewer's query into the link of a playlist, if the master had been its own.
	hasLink := !own.hint.Stream.IsZero()
	if !hasLink || (r.IsPlaylist && !strings.Contains(own.query, own.viewerQuery)) {
		own.query = link.JoinQuery(own.query, own.viewerQuery)
	}

	return own
}

// isOwn reports whether the file is fetched for one viewer.
func (r *resource) isOwn() bool { return r.viewer != fetch.Key{} }

// ownQuery returns the query that the links of an own playlist repeat, or "".
func (r *resource) ownQuery() string {
	if !r.isOwn() {
		return ""
	}

	return r.viewerQuery
}

// ownContext returns the hls_ctx that SRS has given to the viewer's own fetch, as a parameter, unless the viewer has it
// already. With that, it stays admitted in another network.
func (r *request) ownContext(found lookup) string {
	upstream := link.Params(found.input.Query)
	if !r.resource.isOwn() || !upstream.Has(link.ContextParam) || upstream.Has(link.HintParam) || r.Params.Has(link.ContextParam) {
		return ""
	}

	return link.ContextParam + "=" + url.QueryEscape(upstream.Get(link.ContextParam))
}
