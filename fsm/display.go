package fsm

import (
	"cmp"
	"encoding/json"
	"net/url"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Name returns what people call the origin: its device id, or else its id. Names need not be unique.
func (o Origin) Name() string { return cmp.Or(o.DeviceID, string(o.ID)) }

// Short returns the stream's name for people: [vhost/]app/name, without the default vhost. It is
// one word of printable UTF-8, and [ParseStream] reads it back. Percent escapes remain for slashes,
// percent signs, spaces, invisible characters, and the non-ASCII bytes of a part that is not UTF-8.
func (s Stream) Short() string {
	text := readable(s.App) + "/" + readable(s.Name)
	if s.VHost == DefaultVHost {
		return text
	}
	return readable(s.VHost) + "/" + text
}

func readable(part string) string {
	if !utf8.ValidString(part) { // some byte pairs of GBK are valid UTF-8 for other letters
		return url.PathEscape(part)
	}
	var text strings.Builder
	for _, r := range part {
		if r == '/' || r == '%' || r == ' ' || !unicode.IsPrint(r) {
			text.WriteString(url.PathEscape(string(r)))
		} else {
			text.WriteRune(r)
		}
	}
	return text.String()
}

// streamJSON is a stream in the messages between peers and processes. A JSON string holds only
// UTF-8, so other names are repeated in Escaped.
type streamJSON struct {
	VHost, App, Name string
	Escaped          string `json:",omitempty"`
}

// MarshalJSON preserves names that are not UTF-8.
func (s Stream) MarshalJSON() ([]byte, error) {
	encoded := streamJSON{VHost: s.VHost, App: s.App, Name: s.Name}
	if !utf8.ValidString(s.VHost) || !utf8.ValidString(s.App) || !utf8.ValidString(s.Name) {
		encoded.Escaped = s.String()
	}
	return json.Marshal(encoded)
}

// UnmarshalJSON reads the result of MarshalJSON.
func (s *Stream) UnmarshalJSON(text []byte) error {
	var encoded streamJSON
	err := json.Unmarshal(text, &encoded)
	*s = Stream{encoded.VHost, encoded.App, encoded.Name}
	if err == nil && encoded.Escaped != "" {
		*s, err = ParseStream(encoded.Escaped)
	}
	return err
}
