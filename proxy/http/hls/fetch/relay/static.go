package relay

import (
	"bytes"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"

	"srsx/lb"
	"srsx/proxy/http/hls/continuity"
	"srsx/proxy/http/hls/link/filename"
	"srsx/proxy/http/hls/playlist"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/transport/http1"
)

// GuardFile returns the handler for a static file, which serve sends as it is. The folder may be the
// one that an origin writes to. So where viewers need permission, they need it for a media file as
// for the stream of its name, and a playlist gets links.
func (s *Server) GuardFile(from *http1.Request, files fs.FS, name string, serve http1.Handler) http1.Handler {
	if !s.Streams.Guarded() || !isMedia(name) {
		return serve
	}

	r := &request{Viewer: s.Gate.Anonymous(s.Streams.RouteStatic(from, name)), server: s}
	return http1.HandlerFunc(func(w *http1.Writer) {
		err := r.CheckFile()
		if err == nil {
			r.show = s.Streams.LatestShow(r.ShowRef(r.sourceStream()))
			err = r.CheckShow(r.show)
		}

		switch {
		case err != nil:
			w.RefuseAndLog(err)
		case strings.EqualFold(path.Ext(name), ".m3u8"):
			r.sendFile(w, files, name)
		default:
			r.RestrictCaching(&w.Header)
			serve.Serve(w)
		}
	})
}

// isMedia reports whether a file may be a stream's. Another extension may follow, as in cam-7.ts.tmp.
// A clip at the top of the folder belongs to the operator's own pages.
func isMedia(name string) bool {
	exts := strings.Split(path.Base(name), ".")[1:]
	isClip := slices.Contains([]string{".mp4", ".m4a", ".mp3", ".vtt"}, path.Ext(name))
	if isClip && !strings.Contains(name, "/") {
		return false
	}
	return slices.ContainsFunc(exts, func(ext string) bool { return filename.KindOf("."+ext) != filename.Unknown })
}

// sendFile sends a static playlist with hints, which name no origin.
func (r *request) sendFile(w *http1.Writer, files fs.FS, name string) {
	file, err := files.Open(name)
	if err != nil {
		w.Refuse(route.ErrNoSegment)
		return
	}
	defer file.Close() //nolint:errcheck // it was only read

	body, err := r.withinShow(file, name)
	if err != nil {
		w.Refuse(err)
		return
	}

	w.Header.Add("Content-Type", playlist.ContentType)
	w.Header.Add("Cache-Control", playlist.PrivateCache)
	if !w.HasBody() {
		return
	}

	in := r.server.readers.Get()
	defer r.server.readers.Put(in)
	in.Reset(body)
	err = r.newRewriter(continuity.Section{}, lb.Origin{}).Stream(w, in)
	if err != nil {
		w.Refuse(err)
	}
}

// withinShow returns the part of a static playlist that is of the viewer's show.
func (r *request) withinShow(file io.Reader, name string) (io.Reader, error) {
	if r.show.ID == "" {
		return file, nil
	}

	text, err := playlist.Read(file)
	if err == nil && playlist.IsLive(text) {
		err = r.CheckOnAir(r.show)
	}
	if err != nil {
		return nil, err
	}

	text = r.server.Fetcher.WithoutEarlierShows(text, r.Stream, name, r.show)
	if text == nil {
		return nil, route.ErrNoSegment
	}

	return bytes.NewReader(text), nil
}
