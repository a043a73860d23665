package playlist

import (
	"net/url"
	"strings"

	"srsx/proxy/http/hls/link/params"
	"srsx/proxy/inet/urltext"
	"srsx/proxy/media/m3u8"
)

// ContextQuery recognizes the master playlist by which SRS assigns an hls_ctx: its only URI is the
// requested file. It returns the query of that URI, or "".
func ContextQuery(text []byte, requested string) (query string) {
	if !m3u8.IsMaster(text) {
		return ""
	}

	for line := range m3u8.Lines(string(text)) {
		if !line.IsURI() {
			continue
		}

		u, err := ParseURI(line.Text)
		if err != nil || query != "" {
			return ""
		}

		file := (&url.URL{Path: requested}).ResolveReference(u).Path
		if file != requested || !u.Query().Has(params.Context) {
			return ""
		}
		query = u.RawQuery
	}
	return query
}

// ParseURI is [url.Parse] that accepts a bare percent sign.
func ParseURI(text string) (*url.URL, error) {
	name, query, hasQuery := strings.Cut(text, "?")
	name = urltext.EscapeBarePercent(name)
	if hasQuery {
		name += "?" + query
	}
	return url.Parse(name)
}
