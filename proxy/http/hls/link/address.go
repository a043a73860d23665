package link

import (
	"net/url"
	"path"
	"strings"

	"srsx/lb"
	"srsx/proxy/gate/identify"
	"srsx/proxy/origin/kind"
)

// A stream's playlist has two addresses, /live/cam.m3u8 and /live/cam/index.m3u8, and an origin serves
// one. A viewer of the other is redirected. That redirect has no hint: the next request is checked by
// its own name, and shares the cache with those that came there directly.
const (
	NamedPlaylist  = ".m3u8"
	NamedManifest  = ".mpd"
	FolderPlaylist = "/" + kind.EntryPlaylist

	// OtherAddressField marks a response whose playlist is at the other address. An edge gets it from
	// upstream, and writes the Location with each viewer's own query.
	OtherAddressField = "X-Srsx-Other-Address"
	// Its values. To srsx, MediaMTX's path "cam" is live/cam, but its playlist is /cam/index.m3u8.
	OtherSuffix = "1"
	WithoutApp  = "without-app"
)

// OtherAddress returns the other path of a playlist, and the same as a relative reference.
func OtherAddress(file, form string) (absolute, relative string) {
	if form == WithoutApp {
		absolute = "/" + path.Base(path.Dir(file)) + FolderPlaylist
		return absolute, "../.." + absolute
	}
	if stream, isFolder := strings.CutSuffix(file, FolderPlaylist); isFolder {
		return stream + NamedPlaylist, "../" + path.Base(stream) + NamedPlaylist
	}

	stream := strings.TrimSuffix(file, NamedPlaylist)
	return stream + FolderPlaylist, "./" + path.Base(stream) + FolderPlaylist
}

// IsAddressOf reports whether a path ends with a stream's app, its name and a suffix.
func IsAddressOf(stream lb.Stream, file *url.URL, suffix string) bool {
	end := "/" + stream.App + "/" + stream.Name + suffix
	raw := identify.RawPath(file)
	return strings.HasSuffix(raw, end) || (strings.HasSuffix(raw, suffix) && strings.HasSuffix(file.Path, end))
}

// IsEntry reports whether a file is named like the playlist that opens a session at MediaMTX.
func IsEntry(file string) bool { return path.Base(file) == kind.EntryPlaylist }

// EntryOf returns the playlist that opens a session for a file.
func EntryOf(file *url.URL) *url.URL { return file.JoinPath("..", kind.EntryPlaylist) }
