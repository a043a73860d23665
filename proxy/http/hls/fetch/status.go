package fetch

import (
	"net/http"
	"strings"

	"srsx/proxy/transport/cors"
	"srsx/proxy/transport/http1"
)

// ChallengeField asks for a login (RFC 9110 section 11.6.1).
const ChallengeField = "Www-Authenticate"

// IsDenial reports whether a status refuses the client, and not the file.
func IsDenial(status int) bool {
	return status == http.StatusUnauthorized || status == http.StatusForbidden
}

// IsRedirect reports whether a status sends the client to its Location (RFC 9110 section 15.4).
func IsRedirect(status int) bool {
	return status > http.StatusMultipleChoices && status <= http.StatusPermanentRedirect && status != http.StatusNotModified
}

// VaryOf returns the request fields that have selected a response (RFC 9111 section 4.1), except those
// that an edge answers itself: it asks for no encoding, and has its own cache of CORS headers.
func VaryOf(h http1.Header) (names []string) {
	for _, f := range h {
		if f.Name != "Vary" {
			continue
		}

		for name := range strings.SplitSeq(f.Value, ",") {
			name = http.CanonicalHeaderKey(strings.TrimSpace(name))
			if name != "" && name != "Accept-Encoding" && name != "Origin" && !cors.IsHeader(name) {
				names = append(names, strings.Clone(name))
			}
		}
	}
	return names
}
