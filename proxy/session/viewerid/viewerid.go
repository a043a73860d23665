// Package viewerid reads a viewer's id from the parameter that the operator has named. An id goes into
// the log, so it is short and printable, and a value that may be a secret is replaced by its digest.
package viewerid

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"srsx/proxy/gate/identify"
)

const (
	maxID        = 64 // bytes; a UUID has 36, and a JSON Web Token more than 100
	digestPrefix = "sha256:"
	digestSize   = 8 // bytes
	secretWords  = `token|key|secret|sig|pass|pwd|auth|jwt|ticket|credential|hmac|hash`
)

var (
	validName  = regexp.MustCompile(`^[\w.~-]{1,64}$`)
	secretName = regexp.MustCompile(`(?i)` + secretWords)
	// secretPair finds a secret behind a mistyped separator, as in bob;token=abc.
	secretPair = regexp.MustCompile(`(?i)(` + secretWords + `)\w*=`)
	digestForm = regexp.MustCompile(`^` + digestPrefix + `[0-9a-f]{16}$`)
)

// Parameter reads ids. The zero value finds none.
type Parameter struct {
	name     string
	isSecret bool
	holdsKey func(string) bool
}

// Parse reads the setting: the name of a parameter, or "" for none. The prefix "sha256:" says that its values
// are secrets, and so does a name such as token. holdsKey reports whether a text has a key of the access
// rules; it may be nil.
func Parse(setting string, holdsKey func(string) bool) (Parameter, error) {
	name, hasPrefix := strings.CutPrefix(setting, digestPrefix)
	switch {
	case setting == "":
		return Parameter{}, nil
	case !validName.MatchString(name):
		// The error omits the setting, which may be token=SECRET.
		return Parameter{}, errors.New("give only the name of a parameter, such as uid: up to 64 letters, digits and . _ ~ -")
	case name == "key", name == "sign", strings.HasPrefix(name, "srsx"):
		return Parameter{}, fmt.Errorf("%s holds a secret of srsx, which must stay out of the log; give the id a parameter of its own, such as uid", name)
	}
	return Parameter{name: name, isSecret: hasPrefix || secretName.MatchString(name), holdsKey: holdsKey}, nil
}

// IsSet reports whether the operator has named a parameter.
func (p Parameter) IsSet() bool { return p.name != "" }

// Find returns the id in a raw query, or "". Of a repeated parameter, the first counts.
func (p Parameter) Find(query string) string {
	if !p.IsSet() {
		return ""
	}
	return p.Clean(identify.Parameter(query, p.name))
}

// Clean returns the id for a decoded value: the value itself, with escapes if it is not printable, or else
// "sha256:" and the first 16 hexadecimal digits of its hash. An id stays as it is.
func (p Parameter) Clean(value string) string {
	if value == "" || digestForm.MatchString(value) {
		return value
	}
	if p.isSecret || len(value) > maxID || p.holdsSecret(value) {
		return digestOf(value)
	}
	isPrintable := utf8.ValidString(value) && !strings.ContainsFunc(value, func(r rune) bool { return !unicode.IsGraphic(r) })
	if isPrintable {
		return value
	}
	escaped := url.PathEscape(value)
	if len(escaped) > maxID {
		return digestOf(value)
	}
	return escaped
}

func (p Parameter) holdsSecret(value string) bool {
	if strings.Contains(value, "=") && secretPair.MatchString(value) {
		return true
	}
	return p.holdsKey != nil && p.holdsKey(value)
}

func digestOf(value string) string {
	sum := sha256.Sum256([]byte(value))
	return digestPrefix + hex.EncodeToString(sum[:digestSize])
}
