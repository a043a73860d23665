package hls

import (
	"strings"

	"srsx/proxy/http/hls/link"
	"srsx/proxy/media/mpd"
	"srsx/proxy/transport/http1"
)

// sendManifest sends a playlist that is not of HLS. Where viewers need permission, the addresses in a DASH manifest
// get the viewer's own parameters, so that each request for a file has its proof.
func (r *request) sendManifest(w *http1.Writer, a *reply, text []byte) error {
	if query := r.proofForFiles(); query != "" && mpd.IsManifest(text) {
		var fits bool

		text, fits = mpd.WithQuery(text, query, link.MaxPlaylist, func(uri string) bool { return mayLeadHere(&a.input, uri) })
		if !fits {
			return link.ErrTooLong
		}

		w.Header = rewrittenHeader(w.Header)
	}

	w.Length = int64(len(text))
	_, err := w.Write(text)

	return err
}

// proofForFiles returns the query that the files of a manifest need, or "". An edge adds that of each viewer itself,
// and its own must reach none of them.
func (r *request) proofForFiles() string {
	isOwn := r.resource != nil && r.resource.isOwn()
	if r.IsPull() || (!r.IsGuarded() && !isOwn) {
		return ""
	}

	return link.QueryOfViewer(r.URL.RawQuery)
}

// mayLeadHere is false for the address of another site, such as an advert's, which must not learn a viewer's token.
func mayLeadHere(in *link.Input, uri string) bool {
	u, err := link.ParseURI(uri)
	if err != nil {
		return false
	}

	return u.Host == "" || http1.HasHost(u, in.Hosts...) || strings.Contains(u.Path, "/"+in.Stream.App+"/"+in.Stream.Name)
}
