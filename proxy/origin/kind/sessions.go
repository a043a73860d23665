package kind

import (
	"bytes"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// Session describes a product's sessions of HLS. A request for [EntryPlaylist] opens one, and each URI in the
// answer has its secret. All other files of the folder need only that secret, and are 401 without it.
type Session struct {
	// Parameter is the name of the secret in a query.
	Parameter string
	// Check is the name=value that the origin adds when it first redirects the entry to itself. It may be empty.
	Check string
	// InEntry matches a link of the entry. Its first group is the secret, as name=value.
	InEntry *regexp.Regexp
	// InURI matches the secret as name=value, with the ? or & before it and any & after it.
	InURI *regexp.Regexp
}

// Sessions recognizes the sessions of several products.
type Sessions []Session

// IsParameter reports whether a parameter with this name may hold a secret.
func (all Sessions) IsParameter(name string) bool {
	return slices.ContainsFunc(all, func(s Session) bool { return s.Parameter == name })
}

// ValueIn returns the value of such a parameter, whatever its form, or "".
func (all Sessions) ValueIn(params interface{ Get(name string) string }) string {
	for _, s := range all {
		if value := params.Get(s.Parameter); value != "" {
			return value
		}
	}

	return ""
}

// CheckIn returns the [Session.Check] in the Location of a redirect, or "".
func (all Sessions) CheckIn(location string) string {
	target, err := url.Parse(location)
	if err != nil {
		return ""
	}

	for pair := range strings.SplitSeq(target.RawQuery, "&") {
		if all.IsCheck(pair) {
			return pair
		}
	}

	return ""
}

// IsCheck reports whether a name=value is a [Session.Check].
func (all Sessions) IsCheck(pair string) bool {
	return pair != "" && slices.ContainsFunc(all, func(s Session) bool { return s.Check == pair })
}

// SecretOf returns the secret in the text of [EntryPlaylist] as name=value, or "".
func (all Sessions) SecretOf(entry []byte) string {
	for _, s := range all {
		if match := s.InEntry.FindSubmatch(entry); match != nil {
			return string(match[1])
		}
	}

	return ""
}

// HasSecret reports whether a query has the secret of a session.
func (all Sessions) HasSecret(query string) bool {
	return slices.ContainsFunc(all, func(s Session) bool { return s.InURI.MatchString("?" + query) })
}

// WithoutSecrets removes the secret from each URI of a playlist.
func (all Sessions) WithoutSecrets(playlist []byte) []byte {
	for _, s := range all {
		playlist = s.InURI.ReplaceAllFunc(playlist, func(param []byte) []byte {
			if bytes.HasSuffix(param, []byte("&")) {
				return param[:1]
			}

			return nil
		})
	}

	return playlist
}
