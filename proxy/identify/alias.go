package identify

import (
	"cmp"
	"slices"
	"strings"

	"srsx/lb"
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

// AddAlias adds the stream at path, app/name, unless it is invalid or the target itself. A name
// with a media extension counts with and without it.
func (t *Target) AddAlias(vhost, path string) {
	if app, name, err := splitStream(path); err == nil && app != "" {
		t.addAliases(lb.Stream{VHost: vhost, App: app, Name: name}, lb.Stream{VHost: vhost, App: app, Name: TrimMediaExt(name)})
	}
}

func (t *Target) addAliases(streams ...lb.Stream) {
	for _, alias := range streams {
		if alias != t.Stream && !slices.Contains(t.Aliases, alias) {
			t.Aliases = append(t.Aliases, alias)
		}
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
	t.AddAlias(v.ForSRS(cmp.Or(query["vhost"], query["domain"], host)), t.Upstream.App+"/"+t.Upstream.Name)
}

// addSRSAlias adds the stream that SRS finds in a URL.
func (v VHosts) addSRSAlias(t *Target, u srsURL) {
	name, _ := splitQuery(u.name)
	if app, own, _ := splitStream(u.app); app == t.Upstream.App && own == t.Upstream.Name {
		name = "" // the slash may be part of a token: see PossibleAliases
	}
	t.AddAlias(v.ForSRS(u.vhost), u.app+"/"+name)
}

// addAppAlias adds the stream that nginx-rtmp finds: it reads the app of connect, not its tcUrl.
func (t *Target) addAppAlias(app, name string) {
	app, _ = splitQuery(strings.ReplaceAll(app, dottedVHost, "?"))
	if name, _ = splitQuery(name); app != "" && name != "" {
		t.AddAlias(t.Stream.VHost, app+"/"+name)
	}
}
