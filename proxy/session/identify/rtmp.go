package identify

import (
	"fmt"
	"strings"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/inet/urltext"
)

// RTMP is the tcUrl and app of connect, and the name of publish or play. App is used only if TcURL
// has none. Parameters may follow the app or the name. Without a name, TcURL is the whole URL.
type RTMP struct{ TcURL, App, Name string }

func (a RTMP) read(v VHosts) (Target, error) {
	if len(a.TcURL)+len(a.App)+len(a.Name) > maxIdentify {
		return Target{}, tooLong(maxIdentify)
	}
	host, path := splitTcURL(a.TcURL)
	hasPath := strings.Trim(path, "/") != ""
	own := path
	other := a.App
	if !hasPath {
		own = a.App
		other = path
	}
	t, err := v.readAppAndName(host, own, a.Name)
	if err != nil {
		return t, err
	}
	t.doubt(checkTcURL(a.TcURL))

	// SRS reads only the tcUrl, and nginx-rtmp only the app.
	if a.App == "" || a.App == strings.TrimPrefix(path, "/") || a.TcURL == "" {
		return t, nil
	}
	if !hasPath && !strings.Contains(a.Name, "/") {
		name, _ := splitQuery(a.Name)
		v.addAppAsPath(&t, name)
		return t, nil
	}
	reading, err := v.readAppAndName(host, other, a.Name)
	switch {
	case err == nil:
		t.AddReading(reading)
	case a.Name != "" || strings.Contains(a.App, "/"): // else the name is in the tcUrl alone
		t.doubt(errTcURL)
	}
	return t, nil
}

// readAppAndName reads an app and a name, each with its parameters.
func (v VHosts) readAppAndName(host, writtenApp, writtenName string) (Target, error) {
	writtenApp = strings.ReplaceAll(writtenApp, urltext.DottedVHost, "?vhost=")
	app, writtenQuery := splitQuery(writtenApp)
	appQuery := strings.TrimRight(writtenQuery, "/")
	name, nameQuery := splitQuery(writtenName)
	hasName := strings.Trim(name, "/ ") != ""
	parent, _, _ := splitStream(app)
	lacksName := parent == "" && !hasName
	isAppOnly := lacksName && !strings.Contains(appQuery, "/")
	possible := v.fleet().Possible
	takesAppOnly := possible.OnePartPaths || possible.EmptyNames
	switch {
	case isAppOnly && !takesAppOnly:
		return Target{}, fmt.Errorf("%w: no name after the app", proxy.ErrStreamName)
	case lacksName && !isAppOnly:
		var own string
		appQuery, name, _ = strings.CutLast(appQuery, "/") // rtmp://host/app?k=v/name
		name, own = splitQuery(name)
		nameQuery = joinQuery(nameQuery, own)
	}
	t, err := Parts{host, app + "/" + name, joinQuery(nameQuery, appQuery)}.read(v)
	if err != nil {
		return t, err
	}
	if strings.HasPrefix(writtenApp[len(app):], "#") || startsFragment(writtenName) {
		t.doubt(errTcURL)
	}
	if isAppOnly {
		t.Upstream.App = ""
	}
	if isAppOnly && possible.EmptyNames { // a rule for app/* guards it
		t.add(Decoded(lb.Stream{VHost: t.Written.VHost, App: t.Written.Name}))
	}
	t.addForms(app, name)
	if !hasName || strings.Contains(name, "/") { // SRS may then take all after the first slash for the name
		t.addForms(splitAfterFirst(app + "/" + name))
	}
	if len(app) == len(writtenApp) {
		t.addNamesInQuery(app+"/"+name, nameQuery)
	} else {
		// The name follows the app's parameters. MediaMTX takes it for a part of them, and so does
		// SRS up to the last slash.
		v.addAppAsPath(&t, strings.Trim(app, "/"))
		t.addNamesInQuery(app, writtenQuery)
		t.addNamesInQuery(app, afterParameters(writtenName))
	}
	// SRS joins the two queries with a second question mark. Before 7.0.72 it gives up on a name
	// that is no valid URL, and keeps the host.
	isOneQuery := (appQuery == "" || nameQuery == "") && !strings.ContainsAny(t.Query, "/?")
	mayBeMisread := !isOneQuery || !isValidInURL(writtenName)
	t.vhostInDoubt = queryVHost(t.Query) != "" && mayBeMisread
	return t, nil
}

// afterParameters returns the text that a name adds to a URL.
func afterParameters(name string) string {
	name = strings.TrimLeft(name, "/ ")
	if name == "" || name[0] == '?' {
		return name
	}
	return "/" + name
}

// isValidInURL reports whether text has only what RFC 3986, section 2, allows in a path and a query.
func isValidInURL(text string) bool { return isMadeOf(text, "/?-_.~+=@:,;&!$()*'%", onlyASCII) }

func startsFragment(text string) bool {
	before, _ := splitQuery(text)
	return strings.HasPrefix(text[len(before):], "#")
}

// addNamesInQuery adds the streams that SRS finds behind a slash in parameters: it moves that text to
// the end of the path. It takes the last slash, and another one when the client publishes again.
func (t *Target) addNamesInQuery(path, query string) {
	_, rest, found := strings.Cut(query, "/")
	if !found {
		return
	}
	if strings.Count(rest, "/") >= maxForms {
		t.doubt(errSlash)
		return
	}
	base, isStream := streamAt(t.Written.VHost, path)
	for piece := range strings.SplitSeq(rest, "/") {
		name, _ := splitQuery(piece)
		stream, ok := streamAt(t.Written.VHost, path+"/"+name)
		switch {
		case !ok:
			t.doubt(errSlash)
		case stream == base: // SRS then splits the app at its first slash
			t.addForms(splitAfterFirst(path))
		case isStream && base == t.Written:
			t.addForms(stream.App, stream.Name)
		default:
			t.addAlias(stream)
		}
	}
}

// checkTcURL returns nil if a tcUrl is empty or starts with SCHEME://[USER@]HOST.
func checkTcURL(tcURL string) error {
	if tcURL == "" {
		return nil
	}
	scheme, rest, found := strings.Cut(tcURL, "://")
	end := strings.IndexAny(rest+"/", "/?#")
	user, _, _ := strings.CutLast(rest[:end], "@")
	isOddUser := strings.Contains(rest[:end], "@") && (strings.Contains(user, "@") || strings.Contains(user, lb.DefaultVHost))
	startsPath := strings.HasPrefix(rest[end:]+"/", "/")
	if !found || !isMadeOf(scheme, "", onlyASCII) || isOddUser || !startsPath || strings.Contains(rest[:end], urltext.DottedVHost) {
		return errTcURL
	}
	return nil
}

// StreamURL is the streamurl of SRS's JSON API, such as webrtc://host:1985/live/cam?token=x or /live/cam.
type StreamURL string

func (a StreamURL) read(v VHosts) (Target, error) {
	text := strings.ReplaceAll(string(a), urltext.DottedVHost, "?vhost=")
	host, rest := splitTcURL(text)
	isPath := strings.HasPrefix(text, "/") && !strings.Contains(text, "://")
	if host == "" && !isPath {
		return Target{}, fmt.Errorf("%w: want webrtc://host/app/name or /app/name", proxy.ErrStreamName)
	}
	written, writtenQuery := splitQuery(rest)
	path := written
	query := writtenQuery
	before, last, hasSlash := strings.CutLast(query, "/")
	if hasSlash && !strings.Contains(strings.Trim(path, "/"), "/") {
		name, own := splitQuery(last) // webrtc://host/app?k=v/name
		path += "/" + name
		query = joinQuery(own, before)
	}
	t, err := Parts{host, path, query}.read(v)
	if err != nil {
		return t, err
	}
	switch {
	case !isPath:
		t.doubt(checkTcURL(string(a)))
	case strings.HasPrefix(text, "//"): // a URL parser takes the first part for a host
		t.doubt(errTcURL)
	}
	if startsFragment(rest) {
		t.doubt(errTcURL)
	}
	t.addNamesInQuery(written, writtenQuery)
	hasOddQuery := queryVHost(query) != "" && strings.ContainsAny(writtenQuery, "/?")
	// Before 7.0.72, SRS keeps the default vhost for a URL that it cannot parse.
	t.vhostInDoubt = hasOddQuery || !isValidInURL(rest)
	return t, nil
}
