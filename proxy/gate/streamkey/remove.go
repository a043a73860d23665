package streamkey

import (
	"errors"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strings"
)

// All protocols find and remove secrets with the functions of this file. A secret that this peer does not
// know stays where a client may show one, because the next hop may be a peer that knows it.

// mask replaces a secret that is not the parameter "key". It looks like a secret itself, so a name that had
// one is still refused.
const mask = prefix + "redacted"

// parameter matches key=SECRET with the separators of a URL or an SRT stream ID around it.
var parameter = regexp.MustCompile(`(^|[?&,:])key=(` + secretPattern.String() + `)([&,;]?)`)

// Shown is the key that a client has shown. Of a revoked key it has only the ID. The zero value means none.
type Shown struct {
	Key

	secret string
}

// Show returns the first known key in the parts of a client's address.
func (k Keys) Show(texts ...string) Shown {
	for _, text := range texts {
		if !mayHaveSecret(text) {
			continue
		}

		secret := Find(escapedPrefix.ReplaceAllLiteralString(text, prefix))
		key, err := k.Verify(secret)
		if !errors.Is(err, ErrUnknown) {
			key.ID = IDOf(secret)
			return Shown{key, secret}
		}
	}
	return Shown{}
}

var escapedPrefix = regexp.MustCompile(`sxk%5[fF]`)

// IsName reports whether the secret is the last part of a path, and so stands for the key's stream. The
// path may have a query.
func (s Shown) IsName(text string) bool {
	return !s.Stream.IsZero() && lastPartOf(text) == s.secret
}

func lastPartOf(text string) string {
	text, _, _ = strings.Cut(escapedPrefix.ReplaceAllLiteralString(text, prefix), "?")
	name := path.Base(strings.TrimSpace(text))
	return strings.TrimSpace(name)
}

// Remove is [RemoveAll] for a text that has the secret of a known key. It returns any other text unchanged.
func (k Keys) Remove(text string) string {
	const maxText = 1 << 12 // bounds the hashes; no address for the next hop has so much of secrets

	text = k.maskMangled(text)
	if !mayHaveSecret(text) {
		return text
	}

	found := strings.Join(lookalike.FindAllString(text, -1), "")
	if len(found) > maxText || k.hasKnown(found) {
		return RemoveAll(text)
	}
	return text
}

// keyValue matches a parameter "key" or a bearer token that is long enough for a secret.
var keyValue = regexp.MustCompile(`(key=|Bearer )[^&,;/?#]{32,64}`)

// maskMangled replaces a known secret that has lost its prefix, where a client shows its key.
func (k Keys) maskMangled(text string) string {
	if !strings.Contains(text, "key=") && !strings.HasPrefix(text, "Bearer ") {
		return text
	}

	const maxValues = 8 // bounds the hashes
	for _, found := range keyValue.FindAllStringSubmatch(text, maxValues) {
		if Find(found[0]) == "" && k.hasKnown(found[0]) {
			text = strings.ReplaceAll(text, found[0], found[1]+mask)
		}
	}
	return text
}

// RemoveAll takes all that looks like a secret out of a URL, a query or an SRT stream ID.
func RemoveAll(text string) string {
	if !mayHaveSecret(text) {
		return text
	}

	text, _ = Cut(text)
	return lookalike.ReplaceAllLiteralString(text, mask)
}

// RemoveFromHeader takes the secrets out of all fields of a request, such as Referer and Cookie. It deletes
// an Authorization with a known key.
func (k Keys) RemoveFromHeader(header http.Header) {
	for name, values := range header {
		if name != "Authorization" {
			for i, value := range values {
				values[i] = RemoveAll(value)
			}
		} else if slices.ContainsFunc(values, func(value string) bool { return k.Remove(value) != value }) {
			delete(header, name)
		}
	}
}

// Cut removes each parameter key=SECRET from a URL, a query or an SRT stream ID. It returns the first
// secret, or "". The other parameters keep their order and spelling.
func Cut(text string) (rest, secret string) {
	if !strings.Contains(text, prefix) {
		return text, ""
	}

	const maxParameters = 8 // bounds the work; no client has a reason to send more
	for range maxParameters {
		at := parameter.FindStringSubmatchIndex(text)
		if at == nil {
			break
		}
		if secret == "" {
			secret = text[at[4]:at[5]]
		}

		separator := text[at[2]:at[3]] // the next parameter takes it over
		after := text[at[6]:at[7]]
		endsField := after == "," && separator != ":" && strings.Contains(text, "!::") // as in #!::r=a/b?key=K,m=publish
		if after == "" || endsField {
			separator = after
		}
		text = text[:at[0]] + separator + text[at[1]:]
	}
	return text, secret
}
