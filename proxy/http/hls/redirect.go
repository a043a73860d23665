package hls

import (
	"net/http"
	"net/url"

	"srsx/lb"
	"srsx/proxy/http/hls/continuity"
	"srsx/proxy/transport/http1"
)

// A redirect goes to the player, which needs the new URL to resolve a playlist's URIs. Its Location
// gets a hint like a listed URI, so that the next request reaches the same origin.

func isRedirect(status int) bool {
	return status > http.StatusMultipleChoices && status <= http.StatusPermanentRedirect && status != http.StatusNotModified
}

// relayRedirect sends an origin's redirect, without its page.
func (r *request) relayRedirect(w *http1.Writer, response *http1.Response, origin lb.Origin) {
	w.Status = response.Status
	w.Header = response.AppendHeader(w.Header)
	if location := w.Header.Get("Location"); location != "" {
		with := r.newRewriter(continuity.Section{Origin: fingerprintOf(origin)}, origin)
		w.Header.Set("Location", r.redirected(with, location))
	}
}

// storeRedirect caches a redirect as briefly as an error.
func (r *resource) storeRedirect(item *cacheItem, e *entry, origin lb.Origin) error {
	e.run = r.hint.run
	if kindOf(r.file.Path) == playlistFile {
		e.run = permanentRun
	}
	e.templates = []template{{with: r.newRewriter(continuity.Section{Origin: fingerprintOf(origin)}, origin.Endpoints.HTTP, e.run)}}
	return item.Begin(e, 0, errorTTL)
}

func (r *request) sendRedirect(w *http1.Writer, e *entry) {
	with := *e.templates[0].with
	if r.isPlaylist {
		with.viewerQuery = r.resource.viewerQuery
	}
	w.Status = e.status
	w.Header.Add("Location", r.redirected(&with, e.location))
	w.Header.Add("Cache-Control", privateCache)
}

// redirected adds the hint, unless the target is no HLS file or belongs to another published stream.
// That stream has its own origin and its own viewers.
func (r *request) redirected(with *rewriter, location string) string {
	l, ok := with.originURIOf(location)
	if !ok || kindOf(l.file) == unknownFile {
		return location
	}
	target := &http.Request{Host: r.Host, URL: &url.URL{Path: l.file, RawQuery: OriginQuery(l.query)}}
	other := r.server.StreamOf(&http1.Request{Request: target})
	if r.server.isPublished(other) && other != r.stream {
		return location
	}
	return with.resolve(location)
}
