package hls

import (
	"net/http"
	"path"

	"srsx/proxy/http/hls/fetch"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/origin/detect"
)

// An origin such as MediaMTX may take any parameter as a viewer's token. So an edge fetches its files for all viewers
// without a query. If upstream refuses that, a viewer with a query gets fetches of its own, and its own session at the
// origin. Its links repeat that query. The origin thus decides about each token, as it does behind a proxy.

// mayNeedToken reports whether the file may be of such an origin. A configured query replaces all tokens.
func (r *request) mayNeedToken() bool {
	if r.server.config.UpstreamQuery != "" || !r.server.streams.VHosts.MayReadTokens() {
		return false
	}

	return detect.Any().FolderFiles.Has(path.Base(r.URL.Path))
}

// lookUpWithToken is lookUp for a viewer whose query may be a token.
func (r *request) lookUpWithToken() lookup {
	own := r.resource.withToken()

	if link.IsEntry(r.URL.Path) || !own.hasSession() {
		found := r.lookUpByHeader()
		if found.err != nil || !fetch.IsDenial(found.status) || found.otherForm != "" {
			return found
		}

		found.item.Release()
	}

	r.resource = own

	return r.lookUpByHeader()
}

// withToken returns the file as only the viewers with the same query share it.
func (r *resource) withToken() *resource {
	own := r.withHeader(http.Header{}, "token "+string(new(fetch.Digest(r.viewerQuery))[:]))
	own.token = r.viewerQuery
	if own.hint.Stream.IsZero() { // no link has told the query
		own.query = own.token
	}

	return own
}
