package hls

import (
	"net/url"
	"strings"

	"srsx/proxy/media/m3u8"
)

// contextQuery recognizes the master playlist by which SRS assigns an hls_ctx: its only URI is the
// requested file. It returns the query of that URI, or "".
func contextQuery(text []byte, requested string) (query string) {
	if !m3u8.IsMaster(text) {
		return ""
	}
	for line := range m3u8.Lines(string(text)) {
		if !line.IsURI() {
			continue
		}
		u, err := parseURI(line.Text)
		if err != nil || query != "" {
			return ""
		}
		file := (&url.URL{Path: requested}).ResolveReference(u).Path
		if file != requested || !u.Query().Has(paramContext) {
			return ""
		}
		query = u.RawQuery
	}
	return query
}

// SRS also writes the viewer's hls_ctx into the URI of each segment, only to count its bytes. A proxy
// takes it out, so that caches see one URI for all viewers, and puts it back on the way to the origin.

// cutContext returns the query of a segment without its hls_ctx, which the rewriter keeps.
func (r *rewriter) cutContext(query string) string {
	if r.context != "" && query == r.context {
		return ""
	}
	for param := range strings.SplitSeq(query, "&") {
		if strings.HasPrefix(param, paramContext+"=") {
			r.context = param
		}
	}
	return without(query, paramContext+"=")
}

// noteContext keeps the hls_ctx that a rewriter has removed.
func (s *session) noteContext(param string) {
	const maxParam = 128 // bytes; SRS makes 16
	last := s.context.Load()
	isNew := last == nil || *last != param
	if isNew && param != "" && len(param) <= maxParam {
		s.context.Store(new(strings.Clone(param)))
	}
}

// withContext adds the viewer's hls_ctx to the query of a listed segment.
func (r *request) withContext(query string) string {
	param := r.session.context.Load()
	if param == nil || !r.hinted || r.params.Has(paramContext) {
		return query
	}
	return joinQuery(*param, query)
}
