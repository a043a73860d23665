package webrtc

import (
	"cmp"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/identify"
)

// call is the API operation that a path selects.
type call struct {
	publish    bool
	jsonAPI    bool   // SRS's JSON API
	streamPath string // the path before /whip or /whep; empty: SRS's form
}

// callOf parses one of SRS's paths, or APP/STREAM/whip and /whep.
func callOf(path string) (call, bool) {
	if own, ok := strings.CutPrefix(path, "/rtc/v1/"); ok {
		switch strings.TrimSuffix(own, "/") {
		case "whip":
			return call{publish: true}, true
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

// targetOf identifies the stream of a WHIP or WHEP request.
func (s *Server) targetOf(r *http.Request, c call) (identify.Target, error) {
	app, name := "", c.streamPath
	if c.streamPath == "" {
		q := r.URL.Query()
		app, name = q.Get("app"), cmp.Or(q.Get("stream"), defaultStream)
	}
	target, err := s.config.VHosts.IdentifyNames(r.Host, app, name, r.URL.RawQuery)
	if err == nil {
		s.config.VHosts.AddHTTPAlias(&target)
	}
	return target, err
}

// defaultStream is the name that SRS gives a stream if WHIP or WHEP has none.
const defaultStream = "livestream"

// publishesAtSRS reads the parameters of SRS's WHIP path, where any other action plays.
func publishesAtSRS(query map[string]string) bool {
	return cmp.Or(query["action"], "publish") == "publish"
}

// checkSRSQuery returns [proxy.ErrAmbiguous] unless SRS would find the admitted stream and
// direction in the query that is about to go to it, and the vhost of the client's own query.
func checkSRSQuery(path, query, own string, c call, stream lb.Stream) error {
	pairs, ownPairs := identify.SRSQuery(query), identify.SRSQuery(own)
	app, appErr := url.QueryUnescape(pairs["app"])
	name, nameErr := url.QueryUnescape(cmp.Or(pairs["stream"], defaultStream))
	read, err := identify.VHosts{}.IdentifyNames("", app, name, "")
	publishes := strings.TrimSuffix(path, "/") == "/rtc/v1/whip" && publishesAtSRS(pairs)
	if errors.Join(appErr, nameErr, err) != nil || read.Stream.App != stream.App || read.Stream.Name != stream.Name ||
		publishes != c.publish || pairs["vhost"] != ownPairs["vhost"] || pairs["domain"] != ownPairs["domain"] {
		return proxy.ErrAmbiguous
	}
	return nil
}

// targetOfURL identifies a JSON API streamurl, such as webrtc://host:1985/live/cam?token=x.
func (s *Server) targetOfURL(text string) (identify.Target, error) {
	u, err := url.Parse(text)
	if err != nil || u.Host == "" {
		return identify.Target{}, proxy.ErrStreamName
	}
	target, err := s.config.VHosts.IdentifyNames(u.Host, u.Path, "", u.RawQuery)
	if err == nil {
		last := strings.LastIndexByte(text, '/')
		s.config.VHosts.AddURLAlias(&target, text[:last], text[last+1:])
	}
	return target, err
}

// fill expands a path template. Slashes in the app are not escaped.
func fill(template string, s lb.Stream) string {
	app := strings.ReplaceAll(url.PathEscape(s.App), "%2F", "/")
	return strings.NewReplacer(
		"{vhost}", url.PathEscape(s.VHost), "{app}", app, "{stream}", url.PathEscape(s.Name),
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

func pathOfSRS(kind string, stream lb.Stream, query string) (path, withStream string) {
	own := "app=" + url.QueryEscape(stream.App) + "&stream=" + url.QueryEscape(stream.Name)
	return "/rtc/v1/" + kind + "/", join(own, query)
}
