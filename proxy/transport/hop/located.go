package hop

import (
	"net/http"
	"slices"
	"strings"
)

// Located is the parameter of a viewer that has been sent to this peer, and must not be sent on. Redirects
// therefore cannot run in a circle.
const Located = "srsx_located=1"

// TakeLocated removes [Located] from a request, so that origins, hooks and caches see the viewer's own query. It
// reports whether this peer must serve the request itself. That also holds for a pull, and for a client with
// Authorization, which it would not send to another host.
func TakeLocated(r *http.Request) bool {
	stays := r.Header.Get(Header) != "" || r.Header.Get("Authorization") != ""
	if !strings.Contains(r.URL.RawQuery, Located) {
		return stays
	}

	query := r.URL.RawQuery
	own := slices.DeleteFunc(strings.Split(query, "&"), func(pair string) bool { return pair == Located })
	r.URL.RawQuery = strings.Join(own, "&")

	return stays || r.URL.RawQuery != query
}
