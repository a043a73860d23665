//go:build full

package spelling

import (
	"cmp"
	"path"
	"slices"
	"strings"
)

const (
	vhost       = "studio.test" // only sent as text: every client dials a loopback port
	defaultHost = "127.0.0.1"
	guardedApp  = "paid" // one pattern guards all of its streams
	nginxLimit  = 255    // bytes of a name that nginx-rtmp keeps

	// guardedMarker starts the marker of each stream that must not reach a client without the key.
	guardedMarker = "<guarded "
)

// direction is "play" or "publish".
type direction string

const (
	play    direction = "play"
	publish direction = "publish"
)

func (d direction) key() string { return string(d) + "-3f9c1d7e" }

func (d direction) opposite() direction {
	if d == play {
		return publish
	}
	return play
}

type stream struct {
	vhost, app, name string
	guarded          bool // the target of spellings
	onePart          bool // its path has no app, which only the rules name
}

var (
	cam        = stream{app: "live", name: "cam", guarded: true}
	paid       = stream{app: guardedApp, name: "film", guarded: true}
	threeParts = stream{app: "org/room", name: "cam", guarded: true}
	longName   = stream{app: "long", name: strings.Repeat("n", nginxLimit), guarded: true}
	solo       = stream{app: "live", name: "solo", guarded: true, onePart: true}
	open       = stream{app: "live", name: "open"}
	// bought needs a key, but the clients without one have a link to its segments.
	bought = stream{app: guardedApp, name: "bought"}

	// commonStreams run at every origin that accepts their names.
	commonStreams = []stream{
		cam,
		paid,
		{app: "live", name: "café", guarded: true},
		{app: "live", name: "john.doe", guarded: true},
		threeParts,
		{app: "live", name: "open-2026122601", guarded: true}, // looks like a segment of live/open
		open,
		bought,
		{app: "live", name: "naïve"},
		{app: "live", name: "jane.roe"},
		{app: "org/hall", name: "door"},
	}
)

func (s stream) String() string { return path.Join(s.vhost, s.app, s.name) }

func (s stream) needsKey() bool { return s.guarded || s.app == guardedApp }

func (s stream) outsideASCII() bool { return escapeLetters.Replace(s.name) != s.name }

func (s stream) marker() string {
	if s.guarded {
		return guardedMarker + s.short() + ">"
	}
	return "<open " + s.short() + ">"
}

// short keeps a marker inside one packet of MPEG-TS, and a line of the report readable.
func (s stream) short() string {
	name := s.String()
	return name[:min(len(name), 30)]
}

// address is how an ordinary client names the stream.
func (s stream) address(via *protocol) address {
	a := address{host: cmp.Or(s.vhost, defaultHost), app: s.app, name: s.name}
	if s.onePart {
		a.app = ""
	}
	if slices.Contains(httpProtocols, via) {
		a.name = escapeLetters.Replace(a.name)
	}
	return a
}

// escapeLetters does to a path what a browser does.
var escapeLetters = strings.NewReplacer("é", "%C3%A9", "ï", "%C3%AF")

// numbered returns another stream of the same kind.
func (s stream) numbered(number string) stream {
	s.name = withNumber(s.name, number)
	return s
}

// withNumber puts the number into the last part of a path. It goes before a dot, because some
// origins drop what follows one. A name at nginx-rtmp's limit keeps its length.
func withNumber(streamPath, number string) string {
	folder, name := path.Split(streamPath)
	stem, _, _ := strings.Cut(name, ".")
	name = stem + number + name[len(stem):]
	return folder + name[max(0, len(name)-nginxLimit):]
}
