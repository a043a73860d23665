package identify

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"srsx/lb"
	"srsx/proxy/inet/urltext"
)

// An origin does not get the address that a client has sent. The peer writes it again from what it has read.
// This file writes the parts that all protocols have: the host and the parameters.

// WithGuard returns a copy that escapes parameters only while isGuarded returns true. With nil, it always does.
func (v VHosts) WithGuard(isGuarded func() bool) VHosts {
	v.isGuarded = isGuarded
	return v
}

func (v VHosts) escapes() bool { return v.isGuarded == nil || v.isGuarded() }

// OriginQuery returns a client's parameters for an origin. own lists the keys that the protocol writes itself, in
// lower case. They are left out.
//
// While nothing is guarded, the others stay as they are. Otherwise they become values that cannot name a stream, a
// vhost or a direction. A hook that decodes them gets the client's own text.
func (v VHosts) OriginQuery(query string, own ...string) string {
	if query == "" {
		return ""
	}
	if v.escapes() {
		return v.escapeQuery(query, own)
	}

	return withoutKeys(query, own)
}

func withoutKeys(query string, keys []string) string {
	if len(keys) == 0 {
		return query
	}

	pairs := slices.DeleteFunc(strings.Split(query, "&"), func(pair string) bool {
		key, _, _ := strings.Cut(pair, "=")
		return slices.Contains(keys, key)
	})

	return strings.Join(pairs, "&")
}

// escapeQuery keeps the order of the parameters. A second call changes nothing, so an edge and its upstream can both make one.
func (v VHosts) escapeQuery(query string, own []string) string {
	var room [8]string // on the stack
	pairs := room[:0]
	vhost := v.vhostParameter(query)

	for pair := range strings.SplitSeq(query, "&") {
		key, value, hasValue := strings.Cut(pair, "=")
		name := strings.ToLower(Unescape(key))
		namesVHost := urltext.IsVHostKey(name)

		switch {
		case pair == "", slices.Contains(own, name), namesVHost && vhost == "":
		case namesVHost:
			pairs = append(pairs, name+"="+escapeValue(vhost, own))
		case hasValue:
			pairs = append(pairs, escapeField(key)+"="+escapeValue(value, own))
		default:
			pairs = append(pairs, escapeField(key))
		}
	}

	return strings.Join(pairs, "&")
}

// escapeValue keeps the padding of base64, because some hooks compare a token without decoding it. SRS may then take
// a later value for a key. So a value that equals one of the peer's keys gets an escape too.
func escapeValue(value string, own []string) string {
	text := strings.TrimRight(value, "=")
	padding := value[len(text):]

	if urltext.IsVHostKey(text) || slices.Contains(own, text) {
		return fmt.Sprintf("%%%02X", text[0]) + value[1:]
	}

	return escapeField(text) + padding
}

// fieldPunctuation is what a key or a value may have besides letters and digits. No origin splits parameters there.
const fieldPunctuation = "-._~%+*!$'()@:"

// escapeField keeps the escapes that text has already.
func escapeField(text string) string {
	text = strings.ReplaceAll(text, urltext.DottedVHost, "%2E"+urltext.DottedVHost[1:])
	text = urltext.EscapeBarePercent(text)
	if isMadeOf(text, fieldPunctuation, onlyASCII) {
		return text
	}

	var escaped []byte
	for i := range len(text) {
		if isMadeOf(text[i:i+1], fieldPunctuation, onlyASCII) {
			escaped = append(escaped, text[i])
		} else {
			escaped = fmt.Appendf(escaped, "%%%02X", text[i])
		}
	}

	return string(escaped)
}

// escapeSeparators lets a path stand among parameters, as in WHIP and SRT. The escapes become part of the stream's name.
func escapeSeparators(path string) string {
	if !strings.ContainsAny(path, fieldEnds) {
		return path
	}

	return strings.NewReplacer("&", "%26", "=", "%3D", ";", "%3B", ",", "%2C", "?", "%3F", "#", "%23").Replace(path)
}

// vhostParameter returns the vhost that a query chooses, as the origin spells it. It returns "" if the query has no
// such parameter, or if that is no host name.
func (v VHosts) vhostParameter(query string) string {
	chosen := queryVHost(query)
	if vhost := v.Of(chosen); vhost != lb.DefaultVHost {
		return vhost
	}
	if !isPlainHost(chosen) {
		return ""
	}

	return chosen
}

// OriginHost returns the host of an address for an origin, without a port. host is the client's, and may have one.
// The result is that host, unless an origin could take it for another vhost than the peer has.
func (v VHosts) OriginHost(host, query string) string {
	host = urltext.BareHost(host)

	vhost := v.Of(cmp.Or(queryVHost(query), host))
	if vhost == lb.DefaultVHost && v.Of(host) == vhost && isPlainHost(host) {
		return host
	}

	return vhost
}

// OriginAuthority is [VHosts.OriginHost] with the client's port, if that has named one.
func (v VHosts) OriginAuthority(host, query string) string {
	written := v.OriginHost(host, query)

	_, port, _ := net.SplitHostPort(host)
	if _, err := strconv.ParseUint(port, 10, 16); err == nil {
		return net.JoinHostPort(written, port)
	}
	if strings.Contains(written, ":") {
		return "[" + written + "]"
	}

	return written
}

func isPlainHost(host string) bool {
	return (isHostName(host) && !strings.Contains(host, "...")) || net.ParseIP(host) != nil
}

// originURL returns the start of a client's URL for an origin: SCHEME://[USER@]HOST[:PORT]. query has all its parameters.
func (v VHosts) originURL(url, defaultScheme, query string) string {
	host, rest := splitTcURL(url)

	scheme, user, _ := strings.Cut(url[:len(url)-len(host)-len(rest)], "://")
	if scheme == "" || !isMadeOf(scheme, "", onlyASCII) {
		scheme = defaultScheme
	}
	if user != "" {
		// SRS replaces the default vhost's name wherever it follows the scheme.
		user = strings.NewReplacer("@", "%40", "_", "%5F").Replace(escapeField(strings.TrimSuffix(user, "@"))) + "@"
	}

	return scheme + "://" + user + v.OriginAuthority(host, query)
}

func withQuery(path, query string) string {
	if query == "" {
		return path
	}

	return path + "?" + query
}
