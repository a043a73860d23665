// Package identify finds the stream of a request, and writes that request again for the origin. All protocols and
// host names give the same key for one stream: the one that SRS reads.
//
// Origins parse a client's bytes in different ways, so they get an address with only one reading (origin.go).
// They still differ in which names they take for one stream. So this package also defines the plain names
// (plain.go), and lists those that origins derive from one (forms.go). Any other name may mean any stream.
// See [proxy.Spelling].
package identify

import (
	"cmp"
	"fmt"
	"path"
	"strings"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/inet/urltext"
)

const (
	maxStreamName = 512  // decoded bytes of app/name: far above real use, small enough to replicate a million times
	maxIdentify   = 8192 // bytes of a whole URL, as for a line of HTTP
	defaultApp    = "live"
	defaultName   = "livestream"
)

// Address is what a client sends to name a stream: [RTMP], [HTTP], [WHIP], [StreamURL], [SRT]
// or [Parts].
type Address interface {
	read(v VHosts) (Target, error)
}

// Identify finds the stream at an address. Errors wrap [proxy.ErrStreamName].
//
// As in SRS, the name follows the last slash, percent escapes are literal, and an extension such as
// .flv does not count. The vhost comes from ?vhost=, ?domain= or the host. [Resolve] handles the
// forms that only the placements can decide.
func (v VHosts) Identify(a Address) (Target, error) {
	t, err := a.read(v)
	if err != nil {
		return t, err
	}
	if t.namesTSHost() {
		return Target{}, errTSHost
	}

	if _, isFile := a.(HTTP); isFile {
		v.addVHosts(&t)
		v.addMounted(&t)
	} else {
		t.doubt(checkFolders(t.Written.App))
		v.addVHostOfFolder(&t)
	}

	v.addUnlisted(&t)
	if v.fleet().Known.LooseQueries {
		t.doubt(v.checkLoose(t))
		t.addLooseForms()
	}
	return t, nil
}

// Parts is an address that its protocol has already split.
type Parts struct {
	Host  string // may be empty or have a port
	Path  string // [app/]name
	Query string
}

func (p Parts) read(v VHosts) (Target, error) { return p.readWithout(v, nil) }

// readWithout is read for a protocol that writes some keys of the query itself.
func (p Parts) readWithout(v VHosts, own []string) (Target, error) {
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
	t := Target{Host: urltext.BareHost(p.Host), Query: p.Query, LacksApp: app == ""}
	app = cmp.Or(app, defaultApp)
	vhost := cmp.Or(queryVHost(p.Query), t.Host)
	t.Stream = lb.Stream{VHost: v.Of(vhost), App: app, Name: TrimMediaExt(name)}
	t.Upstream = lb.Stream{VHost: v.upstreamOf(vhost), App: app, Name: name}
	if t.LacksApp && v.fleet().Possible.OnePartPaths {
		t.Upstream.App = ""
	}
	t.Written = lb.Stream{VHost: t.Stream.VHost, App: app, Name: name}
	t.doubt(cmp.Or(checkPath(p.Path), v.checkQuery(p.Query, own)))
	t.addForms(app, name)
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

	// The origin gets the path without its spaces, and then "% 00" is an escape too.
	app, name, err := splitStream(Unescape(strings.ReplaceAll(p.Path, " ", "")))
	if len(cmp.Or(app, defaultApp))+len(name) > maxStreamName {
		return tooLong(maxStreamName)
	}
	return err
}

func tooLong(limit int) error {
	return fmt.Errorf("%w: longer than %d bytes", proxy.ErrStreamName, limit)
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
