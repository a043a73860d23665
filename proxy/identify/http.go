package identify

import (
	"cmp"
	"fmt"
	"net/url"
	"regexp"
	"strings"

	"srsx/lb"
	"srsx/proxy"
)

// HTTP is the Host header and a URL such as /app/name.flv. An unknown extension stays part of the
// name.
//
// An origin's settings decide what a path means: the origin may decode escapes, and may put the
// vhost or another folder before the app. The reading that is published wins.
type HTTP struct {
	Host string
	URL  *url.URL
}

// RawPath returns the path as the client wrote it.
func RawPath(u *url.URL) string {
	if u.RawPath != "" {
		return u.RawPath
	}
	return u.EscapedPath()
}

// EscapeBarePercent escapes each percent sign that starts no escape, so that net/url can parse text.
func EscapeBarePercent(text string) string {
	if _, err := url.PathUnescape(text); err == nil {
		return text
	}
	return percentSign.ReplaceAllStringFunc(text, func(found string) string { return "%" + cmp.Or(found[1:], "25") })
}

var percentSign = regexp.MustCompile(`%([[:xdigit:]]{2})?`)

func (a HTTP) read(v VHosts) (Target, error) {
	raw, plain := RawPath(a.URL), strings.ReplaceAll(a.URL.Path, " ", "")
	t, err := a.readPath(v, plain)
	if err != nil || raw == plain {
		return t, err
	}
	decoded := t
	if t, err = a.readPath(v, raw); err != nil || t.Ext != decoded.Ext {
		return decoded, nil //nolint:nilerr // only an origin that decodes can serve this path
	}
	switch isLiteral, isDecoded := v.isPublished(t.Stream), v.isPublished(decoded.Stream); {
	case isLiteral == isDecoded || hasNeedlessEscape(raw):
		t.addAliases(append(decoded.Aliases, decoded.Stream)...)
	case isDecoded:
		return decoded, nil
	}
	return t, nil
}

func (a HTTP) readPath(v VHosts, file string) (Target, error) {
	ext := mediaExt(file)
	file = file[:len(file)-len(ext)]
	if app, _, err := splitStream(file); err == nil && (app == "" || ext != "" && strings.HasSuffix(file, "/")) {
		return Target{}, fmt.Errorf("%w: want /app/name%s", proxy.ErrStreamName, ext)
	}
	t, err := Parts{a.Host, file, a.URL.RawQuery}.read(v)
	if err != nil {
		return t, err
	}
	t.Ext = ext
	v.AddHTTPAlias(&t)
	return v.cutFolder(t), nil
}

// cutFolder reads /folder/app/name as app/name, if the folder is a listed vhost or only that stream
// is published.
func (v VHosts) cutFolder(whole Target) Target {
	folder, app, found := strings.Cut(whole.Stream.App, "/")
	if !found {
		return whole
	}
	t := whole
	t.Stream.App = app
	isVHost := v.Of(folder) == folder
	if isVHost {
		t.Stream.VHost, t.Aliases = folder, nil
		t.AddAlias(folder, app+"/"+t.Upstream.Name)
	}
	switch {
	case !isVHost && !v.isPublished(t.Stream):
		return whole
	case v.isPublished(whole.Stream):
		if isVHost {
			whole.addAliases(t.Stream)
		}
		return whole
	case !isVHost:
		t.addAliases(whole.Stream)
	}
	if t.Ext == ".flv" { // an edge pulls it by RTMP, which has no such folder
		if t.Upstream.App = app; isVHost || t.Stream.VHost == lb.DefaultVHost && v.Of(folder) == lb.DefaultVHost {
			t.Upstream.VHost = v.upstreamOf(folder)
		}
	}
	return t
}
