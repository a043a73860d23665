package mediamtx

import (
	"bytes"
	"net/url"
	"regexp"
)

// Since 1.18, HLS has sessions. A request for [EntryPlaylist] is redirected to itself with [CookieCheck].
// That second request is authenticated, and for a client without cookies each URI in the answer has the
// secret of a new session. All other files need only the secret, and are 401 without it. A session ends
// after 30 s without a request, and with its stream.
const (
	EntryPlaylist    = "index.m3u8"
	CookieCheck      = "cookieCheck=1"
	SessionParameter = "session"
)

const secretPattern = SessionParameter + `=([[:xdigit:]]{8}(?:-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12})`

var (
	sessionLink  = regexp.MustCompile(`stream\.m3u8\?(?:[^"\s]*&)?` + secretPattern)
	sessionParam = regexp.MustCompile(`[?&]` + secretPattern + `&?`)
)

// IsCookieCheck reports whether the Location of a redirect begins a session.
func IsCookieCheck(location string) bool {
	u, err := url.Parse(location)
	return err == nil && u.Query().Get("cookieCheck") == "1"
}

// SessionOf returns the secret in the text of [EntryPlaylist], or "".
func SessionOf(playlist []byte) string {
	match := sessionLink.FindSubmatch(playlist)
	if match == nil {
		return ""
	}
	return string(match[1])
}

// HasSession reports whether a query has the secret of a session.
func HasSession(query string) bool { return sessionParam.MatchString("?" + query) }

// WithoutSession removes the secret from each URI of a playlist.
func WithoutSession(playlist []byte) []byte {
	return sessionParam.ReplaceAllFunc(playlist, func(param []byte) []byte {
		if bytes.HasSuffix(param, []byte("&")) {
			return param[:1]
		}
		return nil
	})
}
