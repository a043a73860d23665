package webrtc

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"srsx/lb"
	"srsx/proxy/gate/identify"
	"srsx/proxy/inet/urltext"
)

// call is the API operation that a path selects.
type call struct {
	publish    bool
	jsonAPI    bool   // SRS's JSON API
	streamPath string // the path before /whip or /whep; empty: SRS's form
	base       string // see [Server.baseOfLocation]
}

// callOf parses one of SRS's paths, or APP/STREAM/whip and /whep.
func callOf(path, query string) (call, bool) {
	if own, ok := strings.CutPrefix(path, "/rtc/v1/"); ok {
		switch strings.TrimSuffix(own, "/") {
		case "whip":
			return call{publish: publishesAtSRS(urltext.SRSQuery(query))}, true
		case "whep", "whip-play":
			return call{}, true
		case "publish":
			return call{publish: true, jsonAPI: true}, true
		case "play":
			return call{jsonAPI: true}, true
		default:
			return call{}, false
		}
	}
	path = strings.TrimSuffix(path, "/")
	for suffix, publish := range map[string]bool{"/whip": true, "/whep": false} {
		if stream, ok := strings.CutSuffix(path, suffix); ok && strings.Trim(stream, "/") != "" {
			return call{publish: publish, streamPath: stream}, true
		}
	}
	return call{}, false
}

// IsSignalling reports whether a request is for a [Server], and not for a player's file. A session has the path
// that its origin chose, so only the method tells it apart.
func IsSignalling(r *http.Request) bool {
	method := r.Method
	if method == http.MethodOptions {
		method = r.Header.Get("Access-Control-Request-Method")
	}

	_, isOffer := callOf(identify.RawPath(r.URL), r.URL.RawQuery)

	return isOffer || method == http.MethodPatch || method == http.MethodDelete
}

// targetOf identifies the stream of a WHIP or WHEP request.
func (s *Server) targetOf(r *http.Request, c call) (identify.Target, error) {
	return s.config.VHosts.Identify(identify.WHIP{Host: r.Host, Path: c.streamPath, Query: r.URL.RawQuery})
}

// publishesAtSRS reads the parameters of SRS's WHIP path, where any other action plays.
func publishesAtSRS(query map[string]string) bool {
	return cmp.Or(query["action"], "publish") == "publish"
}

// fill expands a path template. Slashes in the app are not escaped, and no escape is doubled.
func fill(template, vhost string, s lb.Stream) string {
	app := strings.ReplaceAll(url.PathEscape(identify.Unescape(s.App)), "%2F", "/")
	return strings.NewReplacer(
		"{vhost}", url.PathEscape(vhost), "{app}", app, "{stream}", url.PathEscape(identify.Unescape(s.Name)),
	).Replace(template)
}

// withoutReserved removes the parameters that only the proxy may set.
func withoutReserved(query string) string {
	return without(query, "ice-ufrag", "ice-pwd", hintParameter)
}

// without removes query parameters. The rest keeps its order and escaping, because it may be
// signed.
func without(query string, names ...string) string {
	var rest []string
	for part := range strings.SplitSeq(query, "&") {
		name, _, _ := strings.Cut(part, "=")
		if plain, err := url.QueryUnescape(name); err == nil {
			name = plain
		}
		if !slices.Contains(names, name) {
			rest = append(rest, part)
		}
	}
	return strings.Join(rest, "&")
}

func join(a, b string) string {
	if a == "" || b == "" {
		return a + b
	}
	return a + "&" + b
}

// pathOfSRS escapes nothing, because SRS does not decode a query.
func pathOfSRS(direction string, stream lb.Stream, query string) (path, withStream string) {
	stream = identify.WithApp(stream)
	own := "app=" + stream.App + "&stream=" + stream.Name
	return "/rtc/v1/" + direction + "/", join(own, query)
}
