package proxy

import (
	"strings"
	"unicode"
	"unicode/utf8"
	"unique"
)

// maxUserAgent bounds a user agent, in bytes. Those of browsers have about 130.
const maxUserAgent = 256

// UserAgent is what a client says of itself: printable UTF-8 of at most 256 bytes. Sessions with the same
// text share its memory. The zero value is the empty text.
type UserAgent struct {
	text unique.Handle[string]
}

// NewUserAgent cuts a text to the limit, and replaces what is not printable by U+FFFD.
func NewUserAgent(text string) UserAgent {
	text = strings.Map(printable, text[:min(len(text), maxUserAgent+utf8.UTFMax)])
	text = strings.ToValidUTF8(text[:min(len(text), maxUserAgent)], "") // the cut may split a character
	if text == "" {
		return UserAgent{}
	}
	return UserAgent{unique.Make(text)}
}

func printable(r rune) rune {
	if unicode.IsGraphic(r) {
		return r
	}
	return unicode.ReplacementChar
}

func (a UserAgent) String() string {
	if a == (UserAgent{}) {
		return ""
	}
	return a.text.Value()
}

// MarshalText implements [encoding.TextMarshaler].
func (a UserAgent) MarshalText() ([]byte, error) { return []byte(a.String()), nil }

// UnmarshalText implements [encoding.TextUnmarshaler].
func (a *UserAgent) UnmarshalText(text []byte) error {
	*a = NewUserAgent(string(text))
	return nil
}
