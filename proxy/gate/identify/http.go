package identify

import (
	"fmt"
	"net/url"
	"path"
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

func (a HTTP) read(v VHosts) (Target, error) {
	raw := RawPath(a.URL)
	plain := strings.ReplaceAll(a.URL.Path, " ", "")
	decoded, err := a.readPath(v, plain)
	if err != nil || raw == plain {
		return decoded, err
	}
	literal, err := a.readPath(v, raw)
	if err != nil || literal.Ext != decoded.Ext {
		decoded.doubt(errEscape)
		return decoded, nil //nolint:nilerr // only an origin that decodes can serve this path
	}
	isLiteral := v.isPublished(literal.Stream)
	isDecoded := v.isPublished(decoded.Stream)
	if isDecoded && !isLiteral && !hasNeedlessEscape(raw) {
		decoded.merge(literal)
		return decoded, nil
	}
	literal.MayDecode = !isLiteral || isDecoded
	literal.merge(decoded)
	return literal, nil
}

func (a HTTP) readPath(v VHosts, file string) (Target, error) {
	ext := mediaExt(file)
	file = file[:len(file)-len(ext)]
	lacksName := ext != "" && strings.HasSuffix(file, "/")
	app, _, err := splitStream(file)
	lacksPart := app == "" || lacksName
	if err == nil && lacksPart {
		return Target{}, fmt.Errorf("%w: want /app/name%s", proxy.ErrStreamName, ext)
	}
	t, err := Parts{a.Host, file, a.URL.RawQuery}.read(v)
	if err != nil {
		return t, err
	}
	t.Ext = ext
	t.doubt(checkHost(a.Host))
	t.addOwners(t.Written)
	if ext != ".flv" && !strings.Contains(t.Written.App, "/") {
		v.addFolder(&t, t.Written.App)
	}
	whole := t.Stream
	v.readFolder(&t)
	v.cutFolder(&t)
	if t.Stream != whole {
		t.Folder = lb.Stream{} // the path starts with a vhost or a mount point
	}
	return t, nil
}

// cutFolder reads /folder/app/name as app/name, if the folder is a listed vhost or only that stream
// is published.
func (v VHosts) cutFolder(t *Target) {
	folder, app, found := strings.Cut(t.Stream.App, "/")
	if !found {
		return
	}
	whole := t.Written
	inner := t.Stream
	inner.App = app
	isVHost := v.Of(folder) == folder
	if isVHost {
		inner.VHost = folder
	}
	file := lb.Stream{VHost: inner.VHost, App: app, Name: whole.Name}
	isInner := !v.isPublished(t.Stream) && (isVHost || v.isPublished(inner))
	switch {
	case isInner && isVHost:
		t.Written = file
		t.Forms = nil
		t.vhostInPath = true
	case isVHost:
		t.addAlias(file)
	}
	t.addFormsIn(file.VHost, file.App, file.Name)
	t.addOwners(file)
	if !isInner {
		return
	}
	t.Stream = inner
	if t.Ext != ".flv" {
		return
	}
	// An edge pulls FLV by RTMP, which has no such folder.
	t.Upstream.App = app
	bothAreDefault := t.Stream.VHost == lb.DefaultVHost && v.Of(folder) == lb.DefaultVHost
	if isVHost || bothAreDefault {
		t.Upstream.VHost = v.upstreamOf(folder)
	}
}

// addOwners adds the streams that a file may belong to. Origins keep a stream's files in a folder
// with its name, or append numbers to its name.
func (t *Target) addOwners(file lb.Stream) {
	app := file.App
	name := file.Name
	for folder := app; strings.Contains(folder, "/") && t.Unclear == nil; folder = path.Dir(folder) {
		t.addFormsIn(file.VHost, path.Dir(folder), path.Base(folder))
	}
	numbers := segmentNumber
	switch t.Ext {
	case ".m3u8", ".mpd":
		numbers = nil
	case ".flv":
		numbers = recordingTime
	}
	for numbers != nil && numbers.MatchString(name) && t.Unclear == nil {
		name = numbers.ReplaceAllString(name, "")
		t.addFormsIn(file.VHost, app, name)
	}
}

var (
	segmentNumber = regexp.MustCompile(`[-_.](\d+|init)(\.[[:alpha:]]\w*)*$`) // also before an unknown extension
	recordingTime = regexp.MustCompile(`[-_.]\d{10,}$`)
)
