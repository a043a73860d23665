// Package identify finds the stream and the client of a request. All protocols and host names give
// the same key for one stream: the one that SRS reads.
package identify

import (
	"cmp"
	"fmt"
	"path"
	"strings"

	"srsx/lb"
	"srsx/proxy"
)

const (
	maxStreamName = 512  // decoded bytes of app/name: far above real use, small enough to replicate a million times
	maxIdentify   = 8192 // bytes of a whole URL, as for a line of HTTP
	defaultApp    = "live"
	defaultName   = "livestream"
)

// Address is what a client sends to name a stream: [RTMP], [HTTP], [WHIP], [StreamURL] or [Parts].
type Address interface {
	read(v VHosts) (Target, error)
}

// Identify finds the stream at an address. Errors wrap [proxy.ErrStreamName].
//
// As in SRS, the name follows the last slash, percent escapes are literal, and an extension such as
// .flv does not count. The vhost comes from ?vhost=, ?domain= or the host. [Resolve] handles the
// forms that only the placements can decide.
func (v VHosts) Identify(a Address) (Target, error) { return a.read(v) }

// Parts is an address that its protocol has already split, such as an SRT stream ID.
type Parts struct {
	Host  string // may be empty or have a port
	Path  string // [app/]name
	Query string
}

func (p Parts) read(v VHosts) (Target, error) {
	if err := p.check(); err != nil {
		return Target{}, err
	}
	app, name, err := splitStream(p.Path)
	if err != nil {
		return Target{}, err
	}
	if len(app)+len(name) > 3*maxStreamName { // escaped spaces vanish when decoded
		return Target{}, tooLong(maxStreamName)
	}
	t := Target{Host: BareHost(p.Host), Query: p.Query}
	app, vhost := cmp.Or(app, defaultApp), cmp.Or(queryVHost(p.Query), t.Host)
	t.Stream = lb.Stream{VHost: v.Of(vhost), App: app, Name: TrimMediaExt(name)}
	t.Upstream = lb.Stream{VHost: v.upstreamOf(vhost), App: app, Name: name}
	t.AddAlias(t.Stream.VHost, app+"/"+name) // other origins keep the extension
	if hasNeedlessEscape(p.Path) {
		t.AddAlias(t.Stream.VHost, Unescape(app+"/"+name))
	}
	return t, nil
}

// check also refuses what is invalid only at an origin that decodes escapes.
func (p Parts) check() error {
	if len(p.Host)+len(p.Path)+len(p.Query) > maxIdentify {
		return tooLong(maxIdentify)
	}
	if hasControl(p.Host) || hasControl(p.Query) {
		return fmt.Errorf("%w: control byte", proxy.ErrStreamName)
	}
	app, name, err := splitStream(Unescape(p.Path))
	if len(cmp.Or(app, defaultApp))+len(name) > maxStreamName {
		return tooLong(maxStreamName)
	}
	return err
}

func tooLong(limit int) error {
	return fmt.Errorf("%w: longer than %d bytes", proxy.ErrStreamName, limit)
}

// RTMP is the tcUrl and app of connect, and the name of publish or play. App is used only if TcURL
// has none. Parameters may follow the app or the name. Without a name, TcURL is the whole URL.
type RTMP struct{ TcURL, App, Name string }

func (a RTMP) read(v VHosts) (Target, error) {
	if len(a.TcURL)+len(a.App)+len(a.Name) > maxIdentify {
		return Target{}, tooLong(maxIdentify)
	}
	host, rest := splitTcURL(a.TcURL)
	if strings.Trim(rest, "/") == "" {
		rest = a.App
	}
	app, appQuery := splitQuery(strings.ReplaceAll(rest, dottedVHost, "?vhost="))
	appQuery = strings.TrimRight(appQuery, "/")
	name, nameQuery := splitQuery(a.Name)
	if parent, _, _ := splitStream(app); parent == "" && strings.Trim(name, "/ ") == "" {
		var found bool
		if appQuery, name, found = cutLast(appQuery, "/"); !found { // rtmp://host/app?k=v/name
			return Target{}, fmt.Errorf("%w: no name after the app", proxy.ErrStreamName)
		}
		var own string
		name, own = splitQuery(name)
		nameQuery = joinQuery(nameQuery, own)
	}
	t, err := Parts{host, app + "/" + name, joinQuery(nameQuery, appQuery)}.read(v)
	if err == nil {
		v.addSRSAlias(&t, readRTMPAsSRS(a.TcURL, a.Name))
		t.addAppAlias(a.App, a.Name)
	}
	return t, err
}

// WHIP is the Host header and the query of a WHIP or WHEP request to one of SRS's paths.
type WHIP struct{ Host, Query string }

func (a WHIP) read(v VHosts) (Target, error) {
	pairs := SRSQuery(a.Query)
	app := cmp.Or(pairs["app"], firstValue(a.Query, "app"), defaultApp)
	name := cmp.Or(pairs["stream"], firstValue(a.Query, "stream"), defaultName)
	t, err := Parts{a.Host, app + "/" + name, a.Query}.read(v)
	if err == nil {
		v.AddHTTPAlias(&t)
	}
	return t, err
}

// StreamURL is the streamurl of SRS's JSON API, such as webrtc://host:1985/live/cam?token=x.
type StreamURL string

func (a StreamURL) read(v VHosts) (Target, error) {
	host, rest := splitTcURL(strings.ReplaceAll(string(a), dottedVHost, "?vhost="))
	if host == "" {
		return Target{}, fmt.Errorf("%w: want webrtc://host/app/name", proxy.ErrStreamName)
	}
	streamPath, query := splitQuery(rest)
	if before, last, found := cutLast(query, "/"); found && !strings.Contains(strings.Trim(streamPath, "/"), "/") {
		name, own := splitQuery(last) // webrtc://host/app?k=v/name
		streamPath, query = streamPath+"/"+name, joinQuery(own, before)
	}
	t, err := Parts{host, streamPath, query}.read(v)
	if err == nil {
		tcURL, name, _ := cutLast(string(a), "/")
		v.addSRSAlias(&t, srsURL{}.read(tcURL, name))
	}
	return t, err
}

// TrimMediaExt removes an extension such as .flv from a name.
func TrimMediaExt(name string) string {
	if stem := name[:len(name)-len(mediaExt(name))]; strings.Trim(stem, ".") != "" && stem != instanceApp {
		return stem
	}
	return name
}

// mediaExt returns the extension of live media, a playlist or a key, in lower case, or "".
func mediaExt(name string) string {
	written := path.Ext(name)
	switch ext := strings.ToLower(written); ext {
	case ".flv", ".ts", ".mp3", ".aac", ".m3u8", ".m4s", ".mp4", ".m4a", ".m4v", ".key", ".mpd", ".vtt":
		if len(ext) == len(written) { // the Kelvin sign also becomes k
			return ext
		}
	}
	return ""
}
