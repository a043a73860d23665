package identify

import (
	"cmp"
	"strings"

	"srsx/lb"
)

const dottedVHost = "...vhost..." // for encoders that allow no question mark in an app

// srsURL is what SRS finds in a tcUrl and a name.
type srsURL struct{ vhost, app, name, query string }

// readRTMPAsSRS follows SRS, which reads the URL at connect and again when it has the name.
func readRTMPAsSRS(tcURL, name string) srsURL {
	u := srsURL{}.read(tcURL, "").read(tcURL, name)
	if u.name == "" && !strings.Contains(u.app, "/") {
		_, u.name, _ = strings.Cut(u.query, "/")
	}
	return u
}

// read appends the name and the parameters found so far to tcURL. The name is then what follows the
// last slash, even within parameters.
func (u srsURL) read(tcURL, name string) srsURL {
	host, rest := splitTcURL(strings.ReplaceAll(tcURL, dottedVHost, "?vhost="))
	if rest += "/" + strings.TrimPrefix(name, "/"); u.query != "" {
		rest += "?" + u.query
	}
	if strings.ContainsFunc(rest, func(r rune) bool { return r <= ' ' || r > '~' }) {
		u.name = name // SRS cannot parse this, and keeps the rest
		return u
	}
	if mark, slash := strings.IndexAny(rest, "?#"), strings.LastIndexByte(rest, '/'); mark >= 0 && mark < slash {
		rest = rest[:mark] + rest[slash:] + rest[mark:slash]
	}
	rest = strings.ReplaceAll(rest, "/"+instanceApp, "")
	path, query := splitQuery(rest)
	u.app, u.name, _ = cutLast(strings.TrimPrefix(path, "/"), "/")
	u.query, u.vhost = query, cmp.Or(u.vhost, BareHost(host))
	if _, after, found := strings.Cut(query, "?"); found {
		query = after
	}
	pairs := SRSQuery(query)
	if vhost := cmp.Or(pairs["vhost"], pairs["domain"]); vhost != "" && vhost != lb.DefaultVHost && !strings.HasPrefix(rest[len(path):], "#") {
		u.vhost = vhost
	}
	return u
}
