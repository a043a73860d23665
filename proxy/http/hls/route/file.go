// Package route is step 1 of an HLS request: it finds the stream that a file belongs to, by a signed hint or
// by its name. It reads placements, and changes none.
package route

import (
	"net/url"

	"srsx/lb"
	"srsx/proxy/http/hls/link/filename"
	"srsx/proxy/http/hls/link/hint"
	"srsx/proxy/http/hls/link/params"
	"srsx/proxy/session/identify"
	"srsx/proxy/transport/http1"
)

// File is a request for a playlist or a segment, with the stream that it belongs to. "Segment" stands for
// any file that a playlist lists, also keys and parts. Later steps embed it, so that a request is one allocation.
type File struct {
	*http1.Request

	Key        hint.Key
	Params     params.Query
	Hint       hint.Hint
	Stream     lb.Stream // that the viewer's session and permission are for
	IsPlaylist bool
	Hinted     bool // it has a valid hint

	// See unlisted.go.
	IsRecording bool // by a name that no segment has
	IsFile      bool // upstream has sent it with a length
	isStatic    bool // it is in this peer's own folder

	// Set by Named.
	hasTarget bool
	target    identify.Target
	targetErr error

	streams *Streams
}

func (s *Streams) newFile(from *http1.Request) File {
	return File{Request: from, streams: s, Key: s.HintKey(), Params: params.Query(from.URL.RawQuery)}
}

// Route identifies a request. The error is [ErrNotHLS], [ErrNoSegment] or that of a malformed address. The
// file can be read by its name even then.
func (s *Streams) Route(from *http1.Request) (File, error) {
	file := s.newFile(from)
	err := file.route()
	return file, err
}

// RouteFile is Route for a request that looked like one for a live stream, until upstream sent a file.
func (s *Streams) RouteFile(from *http1.Request) (File, error) {
	file := s.newFile(from)
	file.IsFile = true
	err := file.route()
	return file, err
}

// RouteStatic identifies a request for a file in this peer's own folder. Its name decides, and not the way in
// which the viewer has written the path.
func (s *Streams) RouteStatic(from *http1.Request, name string) File {
	asFile := *from
	asFile.Request = from.WithContext(from.Context())
	asFile.URL = &url.URL{Path: "/" + name, RawQuery: from.URL.RawQuery}

	file := s.newFile(&asFile)
	file.isStatic = true
	file.IsPlaylist = filename.KindOf(name) == filename.Playlist
	file.Hint, file.Hinted = file.readHint()
	file.Hinted = file.Hinted && file.Hint.Fresh

	file.Stream = file.Hint.Stream
	if !file.Hinted {
		file.Stream = file.PlayByName().Stream
	}
	return file
}

func (r *File) route() error {
	err := r.identify()
	if r.Hinted || r.IsPlaylist || filename.KindOf(r.URL.Path) == filename.Unknown {
		return err
	}
	return r.identifyUnlisted(err)
}
