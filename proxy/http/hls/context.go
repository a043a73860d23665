package hls

import (
	"net/url"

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
