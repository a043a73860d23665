package rewrite

import "srsx/proxy/http/hls/link/filename"

// A redirect goes to the player, which needs the new URL to resolve a playlist's URIs. Its Location
// gets a hint like a listed URI, so that the next request reaches the same origin.

// Redirect adds the hint, unless the target is no HLS file or belongs to another published stream.
// That stream has its own origin and its own viewers.
func (r *Rewriter) Redirect(location string, isOfOtherStream func(file, query string) bool) string {
	l, ok := r.originURIOf(location)
	if !ok || filename.KindOf(l.file) == filename.Unknown || isOfOtherStream(l.file, l.query) {
		return location
	}
	return r.resolve(location)
}
