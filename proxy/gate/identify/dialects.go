package identify

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strings"

	"srsx/lb"
	"srsx/proxy/inet/urltext"
	"srsx/proxy/origin/kind"
)

// Some origins have addresses that SRS lacks: a path of one part, and a folder for each stream. The
// key of the path cam is live/cam, as it is for the SRT stream id cam at SRS.

// Dialects tells which addresses the origins take. Package detect implements it.
type Dialects interface {
	Fleet() kind.Fleet
	Of(o lb.Origin) kind.Profile
}

// WithDialects returns a copy that also reads the addresses of other origins than SRS.
func (v VHosts) WithDialects(dialects Dialects) VHosts {
	v.dialects = dialects
	return v
}

func (v VHosts) fleet() kind.Fleet {
	if v.dialects == nil {
		return kind.Fleet{}
	}
	return v.dialects.Fleet()
}

// OriginProfile returns what is known about an origin, without waiting.
func (v VHosts) OriginProfile(o lb.Origin) kind.Profile {
	if v.dialects == nil {
		return kind.Profile{}
	}
	return v.dialects.Of(o)
}

// PathOf returns the path of a [Target.Upstream]: app/name, or a path of one part.
func PathOf(upstream lb.Stream) string {
	if upstream.App == "" {
		return upstream.Name
	}
	return upstream.App + "/" + upstream.Name
}

// WithApp returns a [Target.Upstream] as SRS and the access rules name it: with an app, and without spaces.
func WithApp(upstream lb.Stream) lb.Stream {
	app, name, err := splitStream(PathOf(upstream))
	if err != nil {
		return upstream
	}
	return lb.Stream{VHost: upstream.VHost, App: cmp.Or(app, defaultApp), Name: name}
}

// looseQuery matches what an origin with [kind.Dialect.LooseQueries] cuts from an app or a name.
var looseQuery = regexp.MustCompile(`([,&=]|\.\.\.).*`)

// addLooseForms cuts the other readings too.
func (t *Target) addLooseForms() {
	for _, s := range slices.Concat(t.Aliases, t.Forms) {
		t.addFormsIn(s.VHost, looseQuery.ReplaceAllString(s.App, ""), looseQuery.ReplaceAllString(s.Name, ""))
	}
}

// checkLoose returns nil if a target is also plain at an origin with [kind.Dialect.LooseQueries].
func (v VHosts) checkLoose(t Target) error {
	if looseQuery.MatchString(Unescape(t.Written.App + "/" + t.Written.Name)) {
		return errCharacter
	}
	if len(v.current().byHost) == 0 {
		return nil
	}
	for pair := range strings.SplitSeq(t.Query, "&") {
		key, value, _ := strings.Cut(pair, "=")
		namesVHost := strings.Contains(pair, "vhost") || strings.Contains(pair, "domain")
		isPlain := urltext.IsVHostKey(key) && isHostName(value) && !strings.Contains(value, "...")
		if namesVHost && !isPlain {
			return errQuery
		}
	}
	return nil
}

// readFolder finds the stream whose folder has the file of an HTTP target. A stream with the file's
// own name wins at an origin without folders. At the others, it wins only for a playlist such as
// my_stream.m3u8 while the folder's stream is not published, and the viewer is redirected.
func (v VHosts) readFolder(t *Target) {
	fleet := v.fleet()
	if fleet.Possible.FolderFiles == nil {
		return
	}

	named, isPublished := v.profileOf(t.Stream)
	if named.Known && named.FolderFiles == nil {
		return
	}

	file := t.Written.Name + t.Ext
	app, name := path.Split(t.Written.App)
	app = cmp.Or(strings.TrimSuffix(app, "/"), defaultApp)
	owner := lb.Stream{VHost: t.Written.VHost, App: app, Name: TrimMediaExt(name)}

	profile, hasOwner := v.profileOf(owner)
	hasFolder := profile.FolderFiles != nil && !isPublished
	isPlaylist := t.Ext == ".m3u8"

	// A playlist with a name that the origin never gives is another stream's address. So /live/cam.m3u8 still
	// works while an encoder publishes to the path "live".
	isInFolder := hasFolder && (!isPlaylist || profile.FolderFiles.Has(file))
	isOwnFile := fleet.Known.FolderFiles.Has(file)
	isOtherAddress := isPublished && !hasOwner && isPlaylist && t.Written.Name != "index"
	if isInFolder || (isOwnFile && !isOtherAddress) {
		t.Folder = owner
	}

	if hasFolder || fleet.Possible.FolderFiles.Has(file) {
		t.addForms(app, name)
	}
}

// profileOf returns the profile of a published stream's origin.
func (v VHosts) profileOf(s lb.Stream) (profile kind.Profile, published bool) {
	if v.placements == nil {
		return kind.Profile{}, false
	}
	placement, origin, _ := v.placements.Lookup(s)
	if !placement.Publishing {
		return kind.Profile{}, false
	}
	return v.dialects.Of(origin), true
}
