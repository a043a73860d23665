package identify

import (
	"cmp"
	"fmt"
	"strings"

	"srsx/proxy"
	"srsx/proxy/inet/urltext"
)

// WHIP is a request of WHIP or WHEP.
type WHIP struct {
	Host  string // the header
	Path  string // before /whip or /whep; empty for SRS's paths, where the query names the stream
	Query string
}

// whipKeys name the stream and the direction at SRS.
func whipKeys() []string { return []string{"app", "stream", "action"} }

func (a WHIP) read(v VHosts) (Target, error) {
	path := a.Path
	if path == "" {
		pairs := urltext.SRSQuery(a.Query)
		app := cmp.Or(pairs["app"], firstValue(a.Query, "app"), defaultApp)
		name := cmp.Or(pairs["stream"], firstValue(a.Query, "stream"), defaultName)
		path = app + "/" + name
	}

	return Parts{a.Host, escapeSeparators(path), a.Query}.readWithout(v, whipKeys())
}

// OriginWHIPQuery is [VHosts.OriginQuery] for WHIP and WHEP.
func (v VHosts) OriginWHIPQuery(query string) string { return v.OriginQuery(query, whipKeys()...) }

// StreamURL is the streamurl of SRS's JSON API, such as webrtc://host:1985/live/cam?token=x or /live/cam.
type StreamURL string

func (a StreamURL) read(v VHosts) (Target, error) {
	text := strings.ReplaceAll(string(a), urltext.DottedVHost, "?vhost=")
	host, rest := splitTcURL(text)

	isPath := strings.HasPrefix(text, "/") && !strings.Contains(text, "://")
	if host == "" && !isPath {
		return Target{}, fmt.Errorf("%w: want webrtc://host/app/name or /app/name", proxy.ErrStreamName)
	}

	path, query := splitQuery(rest)
	before, last, hasSlash := strings.CutLast(query, "/")
	if hasSlash && !strings.Contains(strings.Trim(path, "/"), "/") {
		name, own := splitQuery(last) // webrtc://host/app?k=v/name
		path += "/" + name
		query = joinQuery(own, before)
	}

	return Parts{host, path, query}.read(v)
}

// OriginStreamURL returns what an origin gets for a streamurl. t is its target.
func (v VHosts) OriginStreamURL(a StreamURL, t Target) string {
	address := v.originURL(string(a), "webrtc", t.Query) + "/" + PathOf(WithApp(t.Upstream))

	return withQuery(address, v.OriginQuery(t.Query))
}
