package wayback

import (
	"crypto/rand"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"srsx/proxy/gate/identify"
	"srsx/proxy/media/m3u8"
	"srsx/proxy/transport/hop"
	"srsx/proxy/transport/http1"
)

// withoutFailover matches the user agents of players that never change to a redundant variant.
var withoutFailover = regexp.MustCompile(`Lavf|mpv|Kodi|VLC|GStreamer`)

// link is one way to the playlists of a master.
type link struct {
	base string // empty: this edge
	mark Mark
}

// Media returns a value for CODECS if the segments of a playlist lack sound or pictures, and otherwise "".
type Media func(playlist []byte) string

// Editor is the [http1.Editor] of a playlist whose address has a mark.
type Editor struct {
	Request *http.Request
	Mark    Mark
	Edge    string // the edge's own base URL
	Media   Media
}

// Edit implements [http1.Editor].
func (e Editor) Edit(w *http1.Writer, body []byte) []byte {
	knowsWayBack := e.Mark.Base != "" && (e.Mark.Step == Sent || e.Mark.HasReturned())
	if w.Status == http.StatusTooManyRequests && knowsWayBack {
		e.sendBack(w)
		return body[:0]
	}

	if e.Mark.Returns() || e.Mark.HasReturned() {
		body = e.asMedia(w, body)
	} else {
		body = e.asMaster(w, body)
	}

	location := w.Header.Get("Location")
	if location != "" && isLocal(location) { // to another form of the address
		w.Header.Set("Location", e.Mark.AddTo(location))
	}

	return body
}

// sendBack lets the proxy serve a viewer whose place at this edge has just been taken.
func (e Editor) sendBack(w *http1.Writer) {
	location := Mark{}.AddTo(e.Mark.Base + e.Request.URL.RequestURI())
	if e.Mark.HasReturned() {
		location = e.Mark.Undo(e.Request, e.Edge)
	}

	w.Status = http.StatusFound
	w.Header.Del("Retry-After")
	w.Header.Set("Location", location+"&"+hop.Located)
	w.Header.Set("Cache-Control", "no-store")
}

// asMaster returns the first playlist of a viewer.
func (e Editor) asMaster(w *http1.Writer, body []byte) []byte {
	links := e.links()
	if w.Status != http.StatusOK || !m3u8.IsPlaylist(body) || len(links) == 0 {
		return body
	}

	file := identify.RawPath(e.Request.URL)
	text := string(body)
	if !m3u8.IsMaster(body) { // the bandwidth is unknown; SRS writes 1 too
		text = "#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=1" + e.codecs(body) + "\n" + strings.TrimSuffix(file+"?"+e.Request.URL.RawQuery, "?")
	}

	var master []byte
	for i, l := range links {
		master = l.appendVariants(master, text, file, i)
	}
	w.Header.Set("Cache-Control", "no-store")

	return master
}

// codecs returns an attribute for players in scripts. Without it, Shaka Player expects both sound and pictures.
func (e Editor) codecs(playlist []byte) string {
	if !e.isScript() {
		return ""
	}

	codec := e.Media(playlist)
	if codec == "" {
		return ""
	}

	return `,CODECS="` + codec + `"`
}

func (e Editor) isScript() bool { return e.Request.Header.Get("Origin") != "" }

// links returns the ways for this player, in the order in which it should try them.
func (e Editor) links() []link {
	back := func(step Step) link { return link{e.Mark.Base, Mark{Step: step, Base: e.Edge, ID: rand.Text()[:12]}} }
	isSure := e.Mark.Step == Sent
	takesSpares := !withoutFailover.MatchString(e.Request.UserAgent())

	switch {
	case takesSpares && e.isScript() && isSure:
		return []link{{mark: Mark{Step: Movable}}, back(Spare), back(Spare)}
	case takesSpares:
		return []link{{mark: Mark{Step: Staying}}, back(Spare), back(Spare)}
	case isSure:
		return []link{back(Back)}
	default:
		return nil
	}
}

// appendVariants appends a master with this link. From the second copy on, it appends only the variants and their
// renditions, which makes them redundant (RFC 8216 section 6.2.3).
func (l link) appendVariants(to []byte, master, file string, copyNumber int) []byte {
	for line := range m3u8.Lines(master) {
		switch {
		case line.IsURI():
			to = append(to, l.lead(line.Text, file)+"\n"...)
		case line.Tag == "#EXT-X-STREAM-INF", line.Tag == "#EXT-X-MEDIA":
			to = append(to, l.copyTag(line, file, copyNumber)+"\n"...)
		case copyNumber == 0:
			to = append(to, line.Text+"\n"...)
		}
	}

	return to
}

// copyTag gives each copy its own groups of renditions.
func (l link) copyTag(line m3u8.Line, file string, copyNumber int) string {
	var attributes []string
	for a := range m3u8.Attributes(line.Value) {
		namesGroup := slices.Contains([]string{"GROUP-ID", "AUDIO", "VIDEO", "SUBTITLES", "CLOSED-CAPTIONS", "PATHWAY-ID"}, a.Name)
		if namesGroup && a.Quoted && copyNumber > 0 {
			a.Value += "-spare" + strconv.Itoa(copyNumber)
		}
		if a.Name == "URI" {
			a.Value = l.lead(a.Value, file)
		}
		if a.Quoted {
			a.Value = `"` + a.Value + `"`
		}

		attributes = append(attributes, a.Name+"="+a.Value)
	}

	return line.Tag + ":" + strings.Join(attributes, ",")
}

// lead makes a URI of the playlist at the path file use this link.
func (l link) lead(uri, file string) string {
	target, _, _ := strings.Cut(uri, "?")
	if !isLocal(uri) || !strings.HasSuffix(target, ".m3u8") {
		return uri
	}

	return l.mark.AddTo(l.base + fromRoot(uri, file))
}

// fromRoot resolves a local URI of the playlist at the path file. It escapes nothing, so variables stay.
func fromRoot(uri, file string) string {
	if strings.HasPrefix(uri, "/") {
		return uri
	}

	target, _, _ := strings.Cut(uri, "?")

	return path.Join(path.Dir(file), target) + uri[len(target):]
}

// isLocal reports whether a URI names no host, not even by a variable.
func isLocal(uri string) bool {
	target, _, _ := strings.Cut(uri, "?")

	return !strings.Contains(target, "//") && !strings.HasPrefix(target, "data:") && !strings.HasPrefix(target, "{$")
}

// asMedia returns the playlist of a viewer that has come back. That must be no master, with which a session may start.
func (e Editor) asMedia(w *http1.Writer, body []byte) []byte {
	if m3u8.IsMaster(body) {
		return redirectToVariant(w, body)
	}
	if e.Mark.Step != Led || !m3u8.IsPlaylist(body) {
		return body
	}

	// VLC ignores the redirect when it resolves a link, and would ask the proxy for this edge's segments.
	var media []byte
	for line := range m3u8.Lines(string(body)) {
		uri, _ := line.Attribute("URI")
		if line.IsURI() {
			uri = line.Text
		}
		if uri != "" && isLocal(uri) {
			line.Raw = strings.Replace(line.Raw, uri, e.Edge+fromRoot(uri, identify.RawPath(e.Request.URL)), 1)
		}

		media = append(media, line.Raw...)
	}

	return media
}

func redirectToVariant(w *http1.Writer, master []byte) []byte {
	for line := range m3u8.Lines(string(master)) {
		if line.IsURI() && !strings.ContainsFunc(line.Text, unicode.IsControl) {
			w.Status = http.StatusFound
			w.Header.Set("Location", line.Text)

			return master[:0]
		}
	}

	return master
}
