// Package identify finds the stream and the client of a request. All protocols and host names give
// the same key for one stream.
package identify

import (
	"cmp"
	"fmt"
	"net/url"
	"path"
	"strings"

	"srsx/lb"
	"srsx/proxy"
)

const (
	maxStreamName = 512  // bytes of app/name: far above real use, small enough to replicate a million times
	maxIdentify   = 8192 // bytes of a whole URL, as for a line of HTTP
	defaultApp    = "live"
)

// IdentifyRTMP finds the stream from the tcUrl of connect and the name of publish or play. app is
// used only if tcURL has none. Errors wrap [proxy.ErrStreamName].
//
// Like SRS, it joins tcURL and name and splits them at the last slash. Parameters may follow the
// app or the name. The vhost comes from ?vhost=, ?domain=, app...vhost...V or the host. A prefix
// such as mp4: and an extension stay part of the name.
func (v VHosts) IdentifyRTMP(tcURL, app, name string) (Target, error) {
	if len(tcURL)+len(app)+len(name) > maxIdentify {
		return Target{}, fmt.Errorf("%w: longer than %d bytes", proxy.ErrStreamName, maxIdentify)
	}
	host, rest := splitTcURL(tcURL)
	if strings.Trim(rest, "/") == "" {
		rest = app
	}
	rest = strings.ReplaceAll(rest, "...vhost...", "?vhost=")
	appPath, appQuery := splitQuery(rest)
	namePath, nameQuery := splitQuery(name)
	if strings.Trim(namePath, "/ ") == "" {
		// The tcUrl may be a whole URL: rtmp://host/app?k=v/name.
		query, last, found := cutLast(appQuery, "/")
		if !found {
			return Target{}, fmt.Errorf("%w: no name after the app", proxy.ErrStreamName)
		}
		appQuery, namePath = query, last
	}
	// Any other slash after the app's parameters is part of a value.
	query := joinQuery(nameQuery, strings.TrimRight(appQuery, "/"))
	t, err := v.target(host, unescape(appPath)+"/"+unescape(namePath), query, defaultApp)
	if err == nil {
		v.AddURLAlias(&t, tcURL, name)
		t.addAppAlias(app, name)
	}
	return t, err
}

// IdentifyHTTP finds the stream from the Host header and a URL such as /app/name.flv. An unknown
// extension stays part of the name. Errors wrap [proxy.ErrStreamName].
func (v VHosts) IdentifyHTTP(host string, u *url.URL) (Target, error) {
	if len(host)+len(u.Path)+len(u.RawQuery) > maxIdentify {
		return Target{}, fmt.Errorf("%w: longer than %d bytes", proxy.ErrStreamName, maxIdentify)
	}
	plain := strings.ReplaceAll(u.Path, " ", "")
	ext := strings.ToLower(path.Ext(plain))
	if !isMediaExt(ext) {
		ext = ""
	}
	plain = plain[:len(plain)-len(ext)]
	if ext != "" && strings.HasSuffix(plain, "/") {
		return Target{}, fmt.Errorf("%w: no name before %s", proxy.ErrStreamName, ext)
	}
	t, err := v.target(host, plain, u.RawQuery, "")
	if err == nil {
		t.Ext = ext
		v.AddHTTPAlias(&t)
	}
	return t, err
}

// IdentifyNames finds the stream from separate parts, as in SRT's streamid or WHIP's parameters.
func (v VHosts) IdentifyNames(host, app, name, query string) (Target, error) {
	if len(host)+len(app)+len(name)+len(query) > maxIdentify {
		return Target{}, fmt.Errorf("%w: longer than %d bytes", proxy.ErrStreamName, maxIdentify)
	}
	return v.target(host, app+"/"+name, query, defaultApp)
}

// target checks the parts and picks the vhost. The query overrides the host.
func (v VHosts) target(host, streamPath, query, fallbackApp string) (Target, error) {
	app, name, err := splitStream(streamPath)
	if err != nil {
		return Target{}, err
	}
	if app = cmp.Or(app, fallbackApp); app == "" {
		return Target{}, fmt.Errorf("%w: want /app/name", proxy.ErrStreamName)
	}
	if len(app)+len(name) > maxStreamName {
		return Target{}, fmt.Errorf("%w: longer than %d bytes", proxy.ErrStreamName, maxStreamName)
	}
	host = BareHost(host)
	if hasControl(host) || hasControl(query) {
		return Target{}, fmt.Errorf("%w: control byte", proxy.ErrStreamName)
	}
	vhost := v.Of(cmp.Or(queryVHost(query), host))
	return Target{Stream: lb.Stream{VHost: vhost, App: app, Name: name}, Host: host, Query: query}, nil
}

// isMediaExt reports whether ext, in lower case, names live media, a playlist or a key.
func isMediaExt(ext string) bool {
	switch ext {
	case ".flv", ".ts", ".mp3", ".aac", ".m3u8", ".m4s", ".mp4", ".m4a", ".m4v", ".key", ".mpd", ".vtt":
		return true
	default:
		return false
	}
}
