package fetch

import (
	"context"
	"net/http"
	"time"

	"srsx/lb"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/origin/kind"
	"srsx/proxy/transport/http1"
)

// A player sends the password in its address only after a 401, and forgets it when it is redirected to another
// host. So a peer must know before a redirect whether the origin would ask for one.
const (
	maxChallenges = 1 << 14
	// challengeTTL is how long an answer holds. Each question may count as a reader at MediaMTX for 30 s.
	challengeTTL = 30 * time.Second
)

// AsksForLogin reports whether the origin of a placed stream answers a playlist with 401. It is false for a viewer
// with parameters for the origin, which may be a token in place of the password.
func (f *Fetcher) AsksForLogin(from *http1.Request, stream lb.Stream) bool {
	_, origin, isPlaced := f.Streams.Finder.Lookup(stream)
	hasNoLogins := f.Streams.ProfileOf(origin).NoLogins // a request would only call its hooks
	if !isPlaced || hasNoLogins || link.WithoutParams(from.URL.RawQuery, "key=", "expires=", "sign=", "vhost=") != "" {
		return false
	}

	return f.challenges.Get(Digest(stream.String(), from.URL.Path), func() (asksForLogin, answered bool) {
		asker := f.readerLike(f.Client.Forward(from, ""), origin)
		file := asker.URL
		if f.Streams.ProfileOf(origin).Playlists == kind.InFolder && !link.IsEntry(file.Path) {
			file = replaceSuffix(file, link.NamedPlaylist, link.FolderPlaylist)
		}

		status, _ := asker.statusOf(context.WithoutCancel(from.Context()), file, probeTimeout)

		return status == http.StatusUnauthorized, true
	})
}
