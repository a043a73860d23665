// Package address builds the addresses of a stream, for the commands, the console and the player page.
//
// [Of] writes them, and a [Book] leaves out those that the origins do not serve. The caller adds the
// scheme, the host and the port, because they depend on how the client reaches the peer.
package address

import (
	"net/url"
	"slices"
	"strings"
	"unicode/utf8"

	"srsx/lb"
)

// The kinds of addresses, as the API names them.
const (
	RTMP = "rtmp"
	FLV  = "flv"
	HLS  = "hls"
	WHIP = "whip"
	WHEP = "whep"
	SRT  = "srt"
	RTSP = "rtsp"
)

//nolint:gochecknoglobals // constants that are slow to build
var (
	srtKeys         = strings.NewReplacer("&vhost=", ",h=", "&", ",")
	needlessEscapes = strings.NewReplacer("%21", "!", "%25", "%", "%27", "'", "%28", "(", "%29", ")", "%2A", "*", "%5B", "[", "%5D", "]")
)

// Request names a stream and a direction.
type Request struct {
	Stream  lb.Stream
	Publish bool
	Query   string // escaped, without the vhost; may be empty
}

// Address is a URL without its scheme, host and port.
type Address struct {
	Kind     string `json:"kind"`
	Listener string `json:"listener"` // the flag of its port
	Rest     string `json:"rest"`     // what follows the port
	// Partial means that it plays at only some of the origins that may get the stream.
	Partial bool `json:"partial,omitempty"`

	isConverted bool // an edge makes it from the origin's RTMP
}

// Scheme returns the scheme for a client without TLS.
func (a Address) Scheme() string {
	listener, _ := lb.ParseProtocol(a.Listener)

	return listener.Scheme()
}

// Of returns an address for each protocol that can spell the stream's name.
func Of(r Request) []Address {
	s := r.Stream
	query := WithVHost(r.Query, s)
	search := prefixed("?", query)

	list := []Address{{Kind: RTMP, Listener: "rtmp", Rest: "/" + pathOf(s) + search}}
	if r.Publish {
		list = append(list, webRTC(WHIP, s, query), srt("publish", s, query))
	} else {
		flv := Address{Kind: FLV, Listener: "http", Rest: "/" + escape(pathOf(s)) + ".flv" + search, isConverted: true}
		hls := Address{Kind: HLS, Listener: "http", Rest: "/" + escape(pathOf(s)) + ".m3u8" + search}
		list = append(list, flv, hls, webRTC(WHEP, s, query), srt("request", s, query))
	}
	list = append(list, Address{Kind: RTSP, Listener: "rtsp", Rest: "/" + pathOf(s) + search, isConverted: !r.Publish})

	return slices.DeleteFunc(list, func(a Address) bool { return !canSpell(a.Kind, pathOf(s)) })
}

// WithVHost adds a stream's vhost to a query, unless it is the default one.
func WithVHost(query string, s lb.Stream) string {
	if s.VHost == lb.DefaultVHost {
		return query
	}
	return strings.TrimPrefix(query+"&vhost="+s.VHost, "&")
}

func webRTC(kind string, s lb.Stream, query string) Address {
	rest := "/rtc/v1/" + kind + "/?app=" + escape(s.App) + "&stream=" + escape(s.Name) + prefixed("&", query)
	if strings.Contains(pathOf(s), "'") { // a browser would escape it in a query
		rest = "/" + escape(pathOf(s)) + "/" + kind + prefixed("?", query)
	}
	return Address{Kind: kind, Listener: "api", Rest: rest}
}

func srt(mode string, s lb.Stream, query string) Address {
	keys := srtKeys.Replace(prefixed("&", query))
	return Address{Kind: SRT, Listener: "srt", Rest: "?streamid=#!::r=" + pathOf(s) + keys + ",m=" + mode}
}

// canSpell reports whether a path is free of a protocol's separators. RTMP and SRT have no escapes, and
// SRS decodes none in the query of WHIP and WHEP.
func canSpell(kind, path string) bool {
	switch kind {
	case RTMP:
		return utf8.ValidString(path) && !strings.ContainsAny(path, "?#")
	case SRT:
		return utf8.ValidString(path) && !strings.ContainsAny(path, ",?#&;=+%")
	case RTSP:
		return escape(path) == path
	case WHIP, WHEP:
		return !strings.ContainsAny(path, ",;&=")
	default:
		return true
	}
}

// escape escapes only what a URL's path cannot hold, because SRS decodes nothing. So a name that was
// published with escapes keeps them as they are.
func escape(path string) string {
	return needlessEscapes.Replace((&url.URL{Path: path}).EscapedPath())
}

func pathOf(s lb.Stream) string { return s.App + "/" + s.Name }

func prefixed(separator, text string) string {
	if text == "" {
		return ""
	}
	return separator + text
}
