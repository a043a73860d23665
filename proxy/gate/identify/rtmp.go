package identify

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/inet/urltext"
)

// RTMP is the tcUrl and app of connect, and the name of publish or play. Parameters may follow the app or the name.
// Without a name, TcURL is the whole URL.
type RTMP struct{ TcURL, App, Name string }

// rtmpParts is what an [RTMP] address means. Without an app, name is a path of one part.
type rtmpParts struct {
	host                string
	app, name           string // each may have several parts
	appQuery, nameQuery string
}

func (p rtmpParts) query() string { return joinQuery(p.nameQuery, p.appQuery) }

func (a RTMP) read(v VHosts) (Target, error) {
	p, err := a.split(v)
	if err != nil {
		return Target{}, err
	}

	t, err := Parts{p.host, p.app + "/" + p.name, p.query()}.read(v)
	if err != nil {
		return t, err
	}

	possible := v.fleet().Possible
	if p.app == "" && possible.EmptyNames { // a rule for app/* guards it
		t.Upstream.App = ""
		t.add(Decoded(lb.Stream{VHost: t.Written.VHost, App: t.Written.Name}))
	}
	if p.app != "" { // an origin may keep the name's slashes and spaces
		t.addForms(p.app, p.name)
	}
	if p.appQuery != "" && possible.OnePartPaths && v.keepsAppQuery(p) { // the kind of an origin is not known yet
		t.addForms(splitAfterFirst(p.app))
	}

	return t, nil
}

// split keeps the client's own border between app and name, because nginx-rtmp chooses its application by that.
func (a RTMP) split(v VHosts) (p rtmpParts, err error) {
	if len(a.TcURL)+len(a.App)+len(a.Name) > maxIdentify {
		return p, tooLong(maxIdentify)
	}

	p.host, p.app, p.appQuery = a.hostAndApp(v)
	if p.appQuery != "" && v.endsAToken(a.Name) {
		p.appQuery += "/" + a.Name
		a.Name = ""
	}

	p.name, p.nameQuery = splitQuery(a.Name)
	p.name = cleanPath(p.name)
	hasOwnName := p.name != ""

	if before, last, found := strings.CutLast(p.appQuery, "/"); found && !hasOwnName && !strings.Contains(p.app, "/") && !v.endsAToken(last) {
		name, own := splitQuery(last) // rtmp://host/app?k=v/name
		p.name = cleanPath(name)
		p.appQuery = before
		p.nameQuery = joinQuery(p.nameQuery, own)
	}
	if p.app != "" && p.name != "" {
		return p, nil
	}

	whole := p.app + p.name
	app, name, hasApp := strings.CutLast(whole, "/")
	possible := v.fleet().Possible
	switch {
	case hasApp:
		p.app, p.name = app, name
	case possible.OnePartPaths, possible.EmptyNames && !hasOwnName:
		p.app, p.name = "", whole
	case hasOwnName:
		p.app = defaultApp
	default:
		return p, fmt.Errorf("%w: no name after the app", proxy.ErrStreamName)
	}

	return p, nil
}

// endsAToken reports whether a name is the rest of the app's parameters. ffmpeg cuts its address at a slash even
// within a token, as in live/cam?token=ab/cd==. MediaMTX has no name with "=".
func (v VHosts) endsAToken(name string) bool {
	path, _ := splitQuery(name)

	return v.fleet().Known.OnePartPaths && strings.Contains(path, "=")
}

// hostAndApp reads connect. If its tcUrl and its app differ, the one counts that the origins read by themselves.
func (a RTMP) hostAndApp(v VHosts) (host, app, query string) {
	split := func(text string) (path, query string) {
		path, query = splitQuery(strings.ReplaceAll(text, urltext.DottedVHost, "?vhost="))
		return cleanPath(path), strings.TrimRight(query, "/")
	}

	host, rest := splitTcURL(a.TcURL)
	urlPath, urlQuery := split(rest)
	appPath, appQuery := split(a.App)

	readsApp := v.fleet().Known.EmptyNames // as nginx-rtmp does
	if urlPath == "" || (readsApp && appPath != "") {
		return host, appPath, cmp.Or(urlQuery, appQuery)
	}

	return host, urlPath, cmp.Or(urlQuery, appQuery)
}

// cleanPath drops the parts that [splitStream] drops, and keeps the others as they are.
func cleanPath(path string) string {
	parts := slices.DeleteFunc(strings.Split(path, "/"), func(part string) bool {
		part = strings.ReplaceAll(part, " ", "")
		return part == "" || part == instanceApp
	})

	return strings.Join(parts, "/")
}

// OriginRTMP returns what an origin gets for an address that [VHosts.Identify] has accepted.
func (v VHosts) OriginRTMP(a RTMP) RTMP {
	p, _ := a.split(v)
	app, name := p.app, p.name
	if app == "" {
		app, name = name, ""
	}

	switch {
	case v.keepsAppQuery(p):
		app = withQuery(app, v.OriginQuery(p.appQuery))
		name = withQuery(name, v.OriginQuery(p.nameQuery))
	case name == "":
		app = withQuery(app, v.OriginQuery(p.query()))
	default:
		name = withQuery(name, v.OriginQuery(p.query()))
	}

	return RTMP{TcURL: v.originURL(a.TcURL, "rtmp", p.query()) + "/" + app, App: app, Name: name}
}

// keepsAppQuery reports whether the parameters of the app stay there, for the hooks that look for them in connect.
// Otherwise all parameters go to the end of the address.
func (v VHosts) keepsAppQuery(p rtmpParts) bool {
	if v.fleet().Known.OnePartPaths { // such an origin may take the name for a part of the parameters
		return false
	}
	if p.appQuery == "" {
		return true
	}

	// SRS moves only the name's last part before the parameters, and looks for a vhost only in those of the app.
	namesVHost := queryVHost(p.nameQuery) != ""

	return !strings.Contains(p.name, "/") && !namesVHost
}
