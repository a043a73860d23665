package rewrite

import (
	"strings"

	"srsx/proxy/http/hls/link/params"
)

// SRS also writes the viewer's hls_ctx into the URI of each segment, only to count its bytes. A proxy
// takes it out, so that caches see one URI for all viewers, and puts it back on the way to the origin.

// cutContext returns the query of a segment without its hls_ctx, which the rewriter keeps.
func (r *Rewriter) cutContext(query string) string {
	if r.Context != "" && query == r.Context {
		return ""
	}
	for param := range strings.SplitSeq(query, "&") {
		if strings.HasPrefix(param, params.Context+"=") {
			r.Context = param
		}
	}
	return params.Without(query, params.Context+"=")
}
