package srt

import (
	"slices"
	"strings"

	"srsx/proxy"
)

// hopKey carries the hop mark in a stream ID. Peers are joined by "+", since a comma ends a value.
const hopKey = "srsxhop"

// cutHopMark separates the hop mark from the viewer's own parameters.
func cutHopMark(query string) (mark, rest string) {
	parts := strings.Split(query, "&")
	at := slices.IndexFunc(parts, func(part string) bool { return strings.HasPrefix(part, hopKey+"=") })
	if at < 0 {
		return "", query
	}
	mark = strings.ReplaceAll(strings.TrimPrefix(parts[at], hopKey+"="), "+", ",")
	return mark, strings.Join(slices.Delete(parts, at, at+1), "&")
}

func hopParameter(mark, self string) string {
	return hopKey + "=" + strings.ReplaceAll(proxy.AppendHop(mark, self), ",", "+")
}
