package identify

import (
	"cmp"
	"slices"
	"strings"

	"srsx/lb"
	"srsx/proxy"
)

// An origin gets a request as the client wrote it, and reads it in its own way. Where that
// gives another stream than our reading, that stream is an alias of the request, and the
// client needs permission for it too. This file reads requests as SRS 7 and nginx-rtmp do.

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
			field, text = text, ""
		case strings.HasPrefix(text[end:], "&&"):
			field, text = text[:end], text[end+2:]
		default:
			field, text = text[:end], text[end+1:]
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

// ForSRS returns the vhost that SRS picks for a host. SRS compares byte for byte.
func (v VHosts) ForSRS(host string) string {
	if name := v.Of(host); name == host {
		return name
	}
	return lb.DefaultVHost
}

// AddAlias adds the stream at path, app/name, unless it is invalid or the target itself.
func (t *Target) AddAlias(vhost, path string) {
	app, name, err := splitStream(path)
	alias := lb.Stream{VHost: vhost, App: app, Name: name}
	if err == nil && app != "" && alias != t.Stream && !slices.Contains(t.Aliases, alias) {
		t.Aliases = append(t.Aliases, alias)
	}
}

// AddHTTPAlias adds the vhost that SRS finds in an HTTP request.
func (v VHosts) AddHTTPAlias(t *Target) {
	if len(v.byHost) == 0 {
		return
	}
	host, query := t.Host, SRSQuery(t.Query)
	if strings.Contains(t.Query, "://") {
		host = "" // SRS takes such a request for an absolute URL, and ignores Host
	}
	t.AddAlias(v.ForSRS(cmp.Or(query["vhost"], query["domain"], host)), t.Stream.App+"/"+t.Stream.Name)
}

// AddURLAlias adds the stream that SRS finds in a tcUrl and a name.
func (v VHosts) AddURLAlias(t *Target, tcURL, name string) {
	host, rest := splitTcURL(strings.ReplaceAll(tcURL, "...vhost...", "?vhost="))
	path, query := splitQuery(rest + "/" + name)
	if before, behind, found := cutLast(query, "/"); found { // SRS reads the name after the last slash
		last, lastQuery := splitQuery(behind)
		if query = before; lastQuery != "" {
			query = lastQuery + "?" + before
		}
		if app, own, _ := splitStream(unescape(path)); app != t.Stream.App || own != t.Stream.Name {
			path += "/" + last // otherwise the slash may be part of a token: see PossibleAliases
		}
	}
	if _, after, found := strings.Cut(query, "?"); found {
		query = after
	}
	pairs := SRSQuery(query)
	vhost := cmp.Or(pairs["vhost"], pairs["domain"])
	if vhost == "" || vhost == lb.DefaultVHost {
		vhost = BareHost(host)
	}
	t.AddAlias(v.ForSRS(vhost), unescape(strings.ReplaceAll(path, "/"+instanceApp, "")))
}

// addAppAlias adds the stream that nginx-rtmp finds: it reads the app of connect, not its tcUrl.
func (t *Target) addAppAlias(app, name string) {
	app, _ = splitQuery(strings.ReplaceAll(app, "...vhost...", "?"))
	if name, _ = splitQuery(name); app != "" && name != "" {
		t.AddAlias(t.Stream.VHost, unescape(app)+"/"+unescape(name))
	}
}

// PossibleAliases are the streams that SRS would serve for ordinary requests which other
// origins take literally: SRS drops the extension of a name, and appends to the name what
// follows a slash in the parameters.
func PossibleAliases(r proxy.Request) (streams []lb.Stream) {
	s := r.Stream
	withoutExt := func(name string) string {
		name, _, _ = cutLast(name, ".")
		return name
	}
	if name := withoutExt(s.Name); name != s.Name {
		streams = append(streams, lb.Stream{VHost: s.VHost, App: s.App, Name: name})
	}
	if _, last, found := cutLast(r.Query, "/"); found {
		last, _ = splitQuery(last)
		streams = append(streams, lb.Stream{VHost: s.VHost, App: s.App + "/" + s.Name, Name: withoutExt(last)})
	}
	return streams
}
