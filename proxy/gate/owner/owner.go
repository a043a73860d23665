// Package owner says whose a file is: a picture, a recording or any other, at an origin or in a peer's own folder.
//
// Operators choose the paths, so no list of dangerous names is complete. A file has an owner only if its path has a
// form that is known to be safe. It is also claimed by each private stream whose name is anywhere in its path:
//
//	/live/room-best.png             the owner is live/room, if that stream is known
//	/live/cam.1700000000000.mp4     the owner is live/cam, by the form of a recording
//	/live/cam_with_room.jpg         the owner is live/cam, and live/room claims it too
//	/thumbs/room.jpg                no owner, because thumbs may be no app; live/room claims it
package owner

import (
	"cmp"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strings"

	"srsx/lb"
	"srsx/proxy"
)

// ErrUnknown refuses media without an owner.
var ErrUnknown = proxy.Refusal{Status: http.StatusForbidden, Reason: "playing is guarded, and the path of this file does not tell its stream"}

const (
	defaultApp = "live"
	// maxWords bounds the words of a path, because the names in it grow with their square. A longer one has no owner.
	maxWords = 24
	// maxApps bounds the other apps in which those names are looked up.
	maxApps = 64
)

// Standing is what a peer knows of a name.
type Standing struct {
	Exists    bool // it is published, or has had a guarded show or a lock
	IsPrivate bool // it is guarded by its own name, or was
	HasLock   bool // of exactly this name
}

// Streams is what a peer knows of streams.
type Streams interface {
	Standing(s lb.Stream) Standing
	// HasApp reports whether the operator has named an app in a rule or a lock. Apps lists those, in a new slice.
	HasApp(vhost, app string) bool
	Apps() []string
	// HasRule reports whether a rule guards a stream, be it one for all names.
	HasRule(s lb.Stream) bool
}

// Claims are the streams that a file may show.
type Claims struct {
	Owner    lb.Stream   // zero: the path does not tell
	Others   []lb.Stream // private streams, each of which must admit the client too
	Possible []lb.Stream // names that may be streams; see [proxy.Spelling.Forms]
}

// search is one call of Find.
type search struct {
	Streams

	vhost   string
	folders []string
	name    string // without the extension
}

// Find returns the claims to the decoded path of a file.
func Find(streams Streams, vhost, file string) (c Claims) {
	parts := strings.FieldsFunc(strings.TrimSuffix(file, path.Ext(file)), func(r rune) bool { return r == '/' })
	if len(parts) == 0 || len(parts) > maxWords || len(word.FindAllString(file, maxWords+1)) > maxWords {
		return c
	}
	if len(parts) > 2 && parts[0] == vhost {
		parts = parts[1:]
	}

	s := search{Streams: streams, vhost: vhost, folders: parts[:len(parts)-1], name: parts[len(parts)-1]}

	c.Owner = cmp.Or(s.knownOwner(), s.ownerOfLiveFile(file))
	if c.Owner.IsZero() {
		c.Owner = s.ownerByForm(file)
		words := slices.DeleteFunc(word.FindAllString(c.Owner.Name, -1), dateOrTime.MatchString)
		for _, name := range append(prefixesOf(c.Owner.Name), words...) { // only a hook may know the real name
			c.addPossible(s.stream(c.Owner.App, name))
		}
	}

	s.addMentioned(&c, parts)

	return c
}

// Namesakes returns the private streams whose playlist an origin may keep at the address of a stream that is not
// published: /hls/room.m3u8 or /live/room_live.m3u8 for live/room.
func Namesakes(streams Streams, named lb.Stream) (found []lb.Stream) {
	s := search{Streams: streams, vhost: named.VHost}

	apps := []string{named.App}
	if !s.isApp(named.App) {
		apps = append(s.Apps(), defaultApp)
	}

	names := prefixesOf(named.Name)
	for _, name := range names[max(len(names)-maxWords, 0):] {
		for _, app := range apps {
			if other := s.stream(app, name); other != named && s.Standing(other).IsPrivate {
				found = append(found, other)
			}
		}
	}

	return found
}

func (s *search) stream(app, name string) lb.Stream {
	return lb.Stream{VHost: s.vhost, App: app, Name: name}
}

func (s *search) isApp(app string) bool { return app == defaultApp || s.HasApp(s.vhost, app) }

func (s *search) otherApps() []string {
	apps := s.Apps()

	return append([]string{defaultApp}, apps[:min(len(apps), maxApps)]...)
}

// appsUpTo returns the apps that the first folders may stand for. A mount point may come before an app.
func (s *search) appsUpTo(count int) []string {
	return slices.Compact([]string{path.Join(s.folders[:count]...), s.folders[count-1]})
}

// knownOwner returns the stream with the longest name that the file, or else one of its folders, starts with. Any
// client may be able to publish dvr/film or live/2026, so an open stream of such a name owns nothing.
func (s *search) knownOwner() lb.Stream {
	parts := append(slices.Clone(s.folders), s.name)

	for depth := len(s.folders); depth > 0; depth-- {
		for _, app := range s.appsUpTo(depth) {
			for _, name := range prefixesOf(parts[depth]) {
				standing := s.Standing(s.stream(app, name))
				isPlausible := standing.IsPrivate || (s.isApp(app) && !dateOrTime.MatchString(name))
				if standing.Exists && isPlausible {
					return s.stream(app, name)
				}
			}
		}
	}

	return lb.Stream{}
}

// ownerOfLiveFile returns the stream that has its playlist or a segment at exactly this path, in any app.
func (s *search) ownerOfLiveFile(file string) lb.Stream {
	name := liveSuffix.ReplaceAllString(path.Base(file), "")
	named := s.stream(path.Join(s.folders...), name)
	if name == path.Base(file) || !s.Standing(named).Exists {
		return lb.Stream{}
	}

	return named
}

// ownerByForm is for a stream that has ended long ago. It needs a rule, or a known app and a format of streams.
func (s *search) ownerByForm(file string) lb.Stream {
	if len(s.folders) == 0 {
		return lb.Stream{}
	}

	named := s.stream(path.Join(s.folders...), s.name)
	stream, hasForm := OfRecording(named)
	mayBeOfNumberedStream := recording.MatchString(file) && s.HasRule(named) // a ticket for cam must not open cam-1.mp4
	if !hasForm && !mayBeOfNumberedStream {
		named.Name = numbered.ReplaceAllString(named.Name, "")
		stream, hasForm = OfRecording(named)
	}

	if !hasForm && (len(s.folders) == 1 || (s.isApp(path.Base(named.App)) && liveSuffix.MatchString(file))) && !dateOrTime.MatchString(s.name) {
		stream = named
		hasForm = true
	}

	if s.isApp(path.Base(stream.App)) && !s.HasRule(stream) { // behind a mount point
		stream.App = path.Base(stream.App)
	}

	if hasForm && (s.HasRule(stream) || (streamFile.MatchString(file) && s.isApp(stream.App))) {
		return stream
	}

	return lb.Stream{}
}

// addMentioned adds the private streams that are named in the parts of the path. In the folder of an app, those of
// other apps do not count.
func (s *search) addMentioned(c *Claims, parts []string) {
	var apps []string
	for count := range len(s.folders) {
		apps = append(apps, s.appsUpTo(count+1)...)
	}
	if !slices.ContainsFunc(apps, s.isApp) {
		apps = append(apps, s.otherApps()...)
	}

	ownerHasLock := s.Standing(c.Owner).HasLock
	inOwnName := namesIn([]string{c.Owner.Name})
	names := namesIn(slices.DeleteFunc(slices.Clone(parts), func(part string) bool { return part == c.Owner.App }))

	for _, app := range apps {
		for _, name := range names {
			stream := s.stream(app, name)
			standing := s.Standing(stream)
			isPartOfOwner := app == c.Owner.App && slices.Contains(inOwnName, name)
			if !standing.IsPrivate || (isPartOfOwner && ownerHasLock) { // anna_smith needs no key of anna
				continue
			}

			if !standing.Exists || isPartOfOwner {
				c.addPossible(stream)
			} else if !slices.Contains(c.Others, stream) {
				c.Others = append(c.Others, stream)
			}
		}
	}
}

func (c *Claims) addPossible(s lb.Stream) {
	if s != c.Owner && !slices.Contains(c.Possible, s) {
		c.Possible = append(c.Possible, s)
	}
}

var word = regexp.MustCompile(`[^-_.,+~@=() /]+`)

// prefixesOf returns a text up to the end of each of its words, the longest first.
func prefixesOf(text string) (prefixes []string) {
	for _, at := range slices.Backward(word.FindAllStringIndex(text, -1)) {
		prefixes = append(prefixes, text[:at[1]])

		digits := at[1] - len(strings.TrimRight(text[:at[1]], "0123456789"))
		for _, size := range []int{8, 10, 13, 14} { // a date or a time without a separator, as in room1700000000000
			if size <= digits && digits < at[1]-at[0] {
				prefixes = append(prefixes, text[:at[1]-size])
			}
		}
	}

	return prefixes
}

// namesIn returns each run of words within each part.
func namesIn(parts []string) (names []string) {
	for _, part := range parts {
		for _, at := range word.FindAllStringIndex(part, -1) {
			names = append(names, prefixesOf(part[at[0]:])...)
		}
	}

	return names
}
