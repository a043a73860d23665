package params

import (
	"net/url"
	"strings"
)

// Query is the query of a request. It reads parameters as [url.ParseQuery] does, but builds no map.
type Query string

// Get returns the first value of a name, or "".
func (q Query) Get(name string) string {
	value, _, _ := q.Cut(name)
	return value
}

// Has reports whether the query has a parameter.
func (q Query) Has(name string) bool {
	_, _, found := q.Cut(name)
	return found
}

// Cut returns the first value of a name, and the parameters after it. The name must have no space.
func (q Query) Cut(name string) (value string, after Query, found bool) {
	rest := string(q)
	if !strings.Contains(rest, name) && !strings.Contains(rest, "%") {
		return "", "", false
	}

	for rest != "" {
		var param string
		param, rest, _ = strings.Cut(rest, "&")
		key, escaped, _ := strings.Cut(param, "=")
		key, _ = url.QueryUnescape(key) // empty if it is malformed
		if key != name || strings.Contains(param, ";") {
			continue
		}

		decoded, err := url.QueryUnescape(escaped)
		if err == nil {
			return decoded, Query(rest), true
		}
	}
	return "", "", false
}
