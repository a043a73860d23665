package http1

import (
	"errors"
	"net/http"
	"net/textproto"
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"
)

// Bounds of the head (start line and header) of a request or response.
const (
	maxHead   = 64 << 10 // bytes
	maxFields = 1000
)

// Field is one header line. Its name is in the form of [http.CanonicalHeaderKey].
type Field struct{ Name, Value string }

// Header is a list of fields. For a dozen fields a list is much cheaper than net/http's map.
type Header []Field

// Get returns the first value of a name, or "".
func (h *Header) Get(name string) string {
	for _, f := range *h {
		if f.Name == name {
			return f.Value
		}
	}
	return ""
}

// Add appends a field.
func (h *Header) Add(name, value string) { *h = append(*h, Field{name, value}) }

// Set replaces all fields of a name.
func (h *Header) Set(name, value string) {
	h.Del(name)
	h.Add(name, value)
}

// Del removes all fields of the names.
func (h *Header) Del(names ...string) {
	for _, name := range names {
		isNamed := func(f Field) bool { return f.Name == name }
		if slices.ContainsFunc(*h, isNamed) { // inlined, and seldom true
			*h = slices.DeleteFunc(*h, isNamed)
		}
	}
}

// Without returns a copy that lacks the fields whose names match.
func (h *Header) Without(matches func(name string) bool) Header {
	return slices.DeleteFunc(slices.Clone(*h), func(f Field) bool { return matches(f.Name) })
}

// standard returns the fields as net/http holds them.
func (h *Header) standard() http.Header {
	header := make(http.Header, len(*h))
	values := make([]string, len(*h)) // one allocation for all
	for i, f := range *h {
		if earlier := header[f.Name]; earlier != nil {
			header[f.Name] = append(earlier, f.Value)
			continue
		}
		values[i] = f.Value
		header[f.Name] = values[i : i+1 : i+1]
	}
	return header
}

var errField = errors.New("malformed header line, or too many")

// parseHead splits a head into its start line and fields, which it appends to h. It refuses
// folded lines and space before a colon (RFC 9112 section 5).
func parseHead(head string, h Header) (string, Header, error) {
	start, rest := cutLine(head)
	for {
		var line string
		line, rest = cutLine(rest)
		if line == "" {
			return start, h, nil
		}
		name, value, ok := strings.Cut(line, ":")
		if !ok || !isToken(name) || hasControl(value) || len(h) == maxFields {
			return "", nil, errField
		}
		h = append(h, Field{http.CanonicalHeaderKey(name), textproto.TrimString(value)})
	}
}

func cutLine(text string) (line, rest string) {
	line, rest, _ = strings.Cut(text, "\n")
	return strings.TrimSuffix(line, "\r"), rest
}

func isToken(text string) bool { return httpguts.ValidHeaderFieldName(text) }

func hasControl(text string) bool { return !httpguts.ValidHeaderFieldValue(text) }

// hasToken reports whether a comma-separated list has a token, in any case.
func hasToken(list, token string) bool {
	return list != "" && httpguts.HeaderValuesContainsToken([]string{list}, token)
}
