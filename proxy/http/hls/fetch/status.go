package fetch

import "net/http"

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
