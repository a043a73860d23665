package hls

import (
	"bufio"
	"io/fs"
	"net/url"
	"path"
	"slices"
	"strings"

	"srsx/lb"
	"srsx/proxy/http/hls/continuity"
	"srsx/proxy/transport/http1"
)

// GuardFile returns the handler for a static file, which serve sends as it is. The folder may be the
// one that an origin writes to. So where viewers need permission, they need it for a media file as
// for the stream of its name, and a playlist gets links.
func (s *Server) GuardFile(from *http1.Request, files fs.FS, name string, serve http1.Handler) http1.Handler {
	if !s.config.Guarded() || !isMedia(name) {
		return serve
	}
	// The file decides, and not the way in which the viewer has written its path.
	asFile := *from
	asFile.Request = from.WithContext(from.Context())
	asFile.URL = &url.URL{Path: "/" + name, RawQuery: from.URL.RawQuery}
	r := s.newRequest(&asFile)
	r.isStatic = true
	r.isPlaylist = kindOf(name) == playlistFile
	r.hint, r.hinted = r.readHint()
	r.hinted = r.hinted && r.hint.fresh
	r.stream = r.hint.stream
	if !r.hinted {
		r.stream = r.playByName().Stream
	}
	return http1.HandlerFunc(func(w *http1.Writer) {
		err := r.checkFile()
		switch {
		case err != nil:
			w.RefuseAndLog(err)
		case strings.EqualFold(path.Ext(name), ".m3u8"):
			r.sendFile(w, files, name)
		default:
			r.restrictCaching(&w.Header)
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
	return slices.ContainsFunc(exts, func(ext string) bool { return kindOf("."+ext) != unknownFile })
}

// checkFile is the admission of a request without a session.
func (r *request) checkFile() error {
	if r.isLinked() {
		play := r.playRequest(r.stream)
		play.Admitted = true // the rules still check the viewer's network
		err := r.authorize(play)
		if err != nil {
			return err
		}
	}
	return r.checkAccess()
}

// sendFile sends a static playlist with hints, which name no origin.
func (r *request) sendFile(w *http1.Writer, files fs.FS, name string) {
	file, err := files.Open(name)
	if err != nil {
		w.Refuse(errNoSegment)
		return
	}
	defer file.Close() //nolint:errcheck // it was only read
	w.Header.Add("Content-Type", playlistType)
	w.Header.Add("Cache-Control", privateCache)
	if !w.HasBody() {
		return
	}
	in := r.server.readers.Get().(*bufio.Reader) //nolint:errcheck // the pool holds nothing else
	defer r.server.readers.Put(in)
	in.Reset(file)
	err = r.newRewriter(continuity.Section{}, lb.Origin{}).stream(w, in)
	if err != nil {
		w.Refuse(err)
	}
}
