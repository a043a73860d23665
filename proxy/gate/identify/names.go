package identify

import (
	"fmt"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/inet/urltext"
)

const instanceApp = "_definst_" // Flash Media Server's default application instance

// Target is a client's request in canonical form.
type Target struct {
	proxy.Spelling

	// Stream is the key for placements, sessions and hooks.
	Stream lb.Stream
	// Upstream is what an edge asks upstream for. Its vhost may be one that only the origin knows,
	// and its name keeps an extension. Its app is empty for a path of one part, if an origin may have such
	// paths; see [PathOf]. Viewers share a pull only if this is equal.
	Upstream lb.Stream
	// Folder is the stream whose folder has the file of an HTTP request, or zero. Such a request is for
	// that stream, and not for Stream.
	Folder lb.Stream
	// Host is the host that the client used, without port or brackets. It may be empty.
	Host string
	// Query holds the raw parameters, without the question mark. For RTMP, those of the name come
	// before those of the tcUrl. It may hold secrets, so never log it.
	Query string
	// Ext is the media extension of an HTTP path, such as ".flv", in lower case. It may be empty.
	Ext string
	// MayDecode means that an HTTP path has escapes, and the placements do not show whether they
	// are part of the name.
	MayDecode bool
	// LacksApp is that of [proxy.Request].
	LacksApp bool

	vhostInPath bool // the first folder of an HTTP path names it
}

// Request returns a request for the target. The caller adds the protocol and the client.
func (t Target) Request() proxy.Request {
	return proxy.Request{Spelling: t.Spelling, Stream: t.Stream, Host: t.Host, Query: t.Query, LacksApp: t.LacksApp}
}

// splitStream splits a path at its last slash. Like SRS, it drops empty parts, _definst_
// and spaces. app may be empty.
func splitStream(text string) (app, name string, err error) {
	text = strings.ReplaceAll(text, " ", "")
	if hasControl(text) {
		return "", "", fmt.Errorf("%w: control byte", proxy.ErrStreamName)
	}
	parts := make([]string, 0, 4) // on the stack
	for part := range strings.SplitSeq(text, "/") {
		if part != "" && part != instanceApp {
			parts = append(parts, part)
		}
	}
	if len(parts) == 0 {
		return "", "", fmt.Errorf("%w: empty", proxy.ErrStreamName)
	}
	if slices.Contains(parts, "..") || slices.Contains(parts, ".") {
		return "", "", fmt.Errorf("%w: has a . or .. segment", proxy.ErrStreamName)
	}
	last := len(parts) - 1
	return strings.Join(parts[:last], "/"), parts[last], nil
}

// splitAfterFirst splits a path at its first slash. app is the default one if there is none.
func splitAfterFirst(path string) (app, rest string) {
	app, rest, found := strings.Cut(strings.TrimLeft(path, "/ "), "/")
	if !found {
		return defaultApp, app
	}
	return app, rest
}

// splitTcURL splits rtmp://user@host:port/rest. Text without a scheme is all rest.
func splitTcURL(tcURL string) (host, rest string) {
	_, after, found := strings.Cut(tcURL, "://")
	if !found {
		return "", tcURL
	}
	end := strings.IndexAny(after, "/?#")
	if end < 0 {
		end = len(after)
	}
	host = after[:end]
	rest = after[end:]
	if _, behind, ok := strings.CutLast(host, "@"); ok {
		host = behind
	}
	return host, rest
}

// WithPort returns a tcUrl with another port, and otherwise as it was written.
func WithPort(tcURL string, port uint16) string {
	host, rest := splitTcURL(tcURL)
	if host == "" {
		return tcURL
	}
	start := tcURL[:len(tcURL)-len(rest)-len(host)]
	return start + net.JoinHostPort(urltext.BareHost(host), strconv.Itoa(int(port))) + rest
}

// splitQuery splits at the first ? or #, which SRS treats alike.
func splitQuery(text string) (before, query string) {
	if i := strings.IndexAny(text, "?#"); i >= 0 {
		return text[:i], text[i+1:]
	}
	return text, ""
}

// Unescape decodes the valid percent escapes and keeps any other percent sign.
func Unescape(text string) string {
	if !strings.Contains(text, "%") {
		return text
	}
	plain, _ := url.PathUnescape(urltext.EscapeBarePercent(text)) // all its escapes are valid
	return plain
}

// Decoded returns a stream as an origin that decodes escapes names it.
func Decoded(s lb.Stream) lb.Stream {
	return lb.Stream{VHost: s.VHost, App: Unescape(s.App), Name: Unescape(s.Name)}
}

var percentEscape = regexp.MustCompile(`%[[:xdigit:]]{2}`)

// hasNeedlessEscape reports whether a letter, a digit or the like is escaped. No ordinary client
// does that (RFC 3986, section 2.3).
func hasNeedlessEscape(text string) bool {
	return strings.Contains(text, "%") &&
		slices.ContainsFunc(percentEscape.FindAllString(text, -1), func(escape string) bool { return isHostName(Unescape(escape)) })
}

// canonicalHost normalizes a host for comparison: DNS ignores case and a final dot.
func canonicalHost(host string) string {
	return strings.ToLower(strings.TrimSuffix(urltext.BareHost(host), "."))
}

func hasControl(text string) bool {
	return strings.ContainsFunc(text, func(r rune) bool { return r < 0x20 || r == 0x7f })
}
