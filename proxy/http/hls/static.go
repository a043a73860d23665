package hls

import (
	"io/fs"
	"path"
	"slices"
	"strings"

	"srsx/lb"
	"srsx/proxy/http/hls/admit"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/session/show"
	"srsx/proxy/transport/http1"
)

// GuardFile returns the handler for a static file, which serve sends as it is. The folder may be the
// one that an origin writes to. So where viewers need permission, they need it for a media file as
// for the stream of its name, and a playlist gets links.
func (s *Server) GuardFile(from *http1.Request, files fs.FS, name string, serve http1.Handler) http1.Handler {
	if !s.streams.Guarded() || !isMedia(name) {
		return serve
	}

	r := s.newRequest(s.gate.Viewer(s.streams.RouteStatic(from, name)))
	r.ViewerID = "" // it gets no session

	return http1.HandlerFunc(func(w *http1.Writer) {
		err := r.checkStatic(w)
		if err == nil && strings.EqualFold(path.Ext(name), ".m3u8") {
			err = r.sendStaticPlaylist(w, files, name)
		} else if err == nil {
			r.RestrictCaching(&w.Header)
			serve.Serve(w)
		}

		if err != nil {
			w.RefuseAndLog(err)
		}
	})
}

// checkStatic admits the viewer. The folder may have the segments of earlier shows, so each needs its link.
func (r *request) checkStatic(w *http1.Writer) error {
	err := r.CheckFile()
	if err != nil {
		return err
	}

	latest := r.server.streams.LatestShow(r.showRef)
	needsLink := latest != show.Show{} && !r.IsPlaylist && !link.MayBeRecording(r.URL.Path)
	if needsLink && !r.Hint.IsForOneFile() {
		return admit.ErrNotListed
	}

	return r.checkShow(w, latest)
}

// isMedia reports whether a file may be a stream's. Another extension may follow, as in cam-7.ts.tmp.
// A clip at the top of the folder belongs to the operator's own pages.
func isMedia(name string) bool {
	exts := strings.Split(path.Base(name), ".")[1:]
	isClip := slices.Contains([]string{".mp4", ".m4a", ".mp3", ".vtt"}, path.Ext(name))
	if isClip && !strings.Contains(name, "/") {
		return false
	}
	return slices.ContainsFunc(exts, func(ext string) bool { return link.KindOf("."+ext) != link.UnknownKind })
}

// sendStaticPlaylist sends the part that is of the viewer's show, with hints that name no origin.
func (r *request) sendStaticPlaylist(w *http1.Writer, files fs.FS, name string) error {
	text, err := r.server.fetcher.ReadStatic(r.Context(), files, name, r.Stream, r.show)
	if err != nil {
		return err
	}

	a := r.server.newReply(r.input(), nil, &lb.Origin{}, r.server.streams.LatestShow(r.showRef), []link.Section{{Text: text}})
	if a.show.ID != r.show.ID {
		return admit.ErrOtherShow
	}

	err = r.checkReply(w, &a)
	if err != nil {
		return err
	}

	w.Header.Add("Content-Type", playlistType)
	w.Header.Add("Cache-Control", admit.PrivateCache)

	return r.sendPlaylist(w, &a)
}
