package identify

import (
	"cmp"
	"net/url"
	"strings"
)

func joinQuery(a, b string) string {
	if a == "" || b == "" {
		return a + b
	}
	return a + "&" + b
}

// queryVHost returns the first vhost parameter, or else the first domain parameter. A question mark
// also separates parameters, because joined URLs have two.
func queryVHost(query string) string {
	domain := ""
	for pair := range strings.FieldsFuncSeq(query, func(r rune) bool { return r == '&' || r == '?' || r == '#' }) {
		key, value, _ := strings.Cut(pair, "=")
		if plain, err := url.QueryUnescape(value); err == nil {
			value = plain
		}
		value = strings.TrimRight(value, "/")
		if key == "vhost" && value != "" {
			return value
		}
		if key == "domain" && domain == "" {
			domain = value
		}
	}
	return domain
}

// Parameter returns a decoded value. A plus stays, and a question mark also separates parameters,
// because RTMP clients join two queries.
func Parameter(query, name string) string {
	for pair := range strings.FieldsFuncSeq(query, func(r rune) bool { return r == '&' || r == '?' }) {
		if key, value, _ := strings.Cut(pair, "="); key == name {
			plain, _ := url.PathUnescape(value)
			return cmp.Or(plain, value)
		}
	}
	return ""
}

// firstValue returns a parameter as it is written.
func firstValue(query, key string) string {
	for pair := range strings.SplitSeq(query, "&") {
		if value, ok := strings.CutPrefix(pair, key+"="); ok {
			return value
		}
	}
	return ""
}
