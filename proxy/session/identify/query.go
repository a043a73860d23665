package identify

import (
	"cmp"
	"net/url"
	"slices"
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

// SRSPairs splits parameters as SRS does. Each of = , ; & and && ends a field, the fields are
// key and value in turn, nothing is decoded, and the last of equal keys counts.
func SRSPairs(text string) map[string]string {
	if text == "" {
		return nil
	}
	pairs := make(map[string]string)
	next := func() (field string) {
		end := strings.IndexAny(text, "=,;&")
		switch {
		case end < 0:
			field = text
			text = ""
		case strings.HasPrefix(text[end:], "&&"):
			field = text[:end]
			text = text[end+2:]
		default:
			field = text[:end]
			text = text[end+1:]
		}
		return field
	}
	for text != "" {
		key := next()
		pairs[key] = next()
	}
	return pairs
}

// SRSQuery reads the query of a URL as SRS does.
func SRSQuery(query string) map[string]string {
	query, _, _ = strings.Cut(query, "#")
	return SRSPairs(query)
}

func isVHostKey(field string) bool { return field == "vhost" || field == "domain" }

// PullQuery returns a viewer's query for a pull that others share. It drops each parameter that
// could select another vhost than the given one at SRS.
func PullQuery(query, vhost string) string {
	return strings.Join(slices.DeleteFunc(strings.Split(query, "&"), func(pair string) bool {
		fields := strings.FieldsFunc(pair, func(r rune) bool { return strings.ContainsRune("=,;?#", r) })
		selects := slices.ContainsFunc(fields, isVHostKey) || strings.Contains(pair, dottedVHost)
		return selects && pair != "vhost="+vhost && pair != "domain="+vhost
	}), "&")
}

// WithoutURLs escapes each :// in a query. SRS takes an HTTP request that has one for an absolute URL.
// It then ignores Host, and since 7.0.72 it serves the path of that URL.
func WithoutURLs(query string) string { return strings.ReplaceAll(query, "://", "%3A//") }

// WithoutSlashes escapes each slash in a query. For RTMP and live HTTP bodies, SRS takes the stream's
// name from behind the last slash, also within parameters.
func WithoutSlashes(query string) string { return strings.ReplaceAll(query, "/", "%2F") }
