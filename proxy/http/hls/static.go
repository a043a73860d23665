package hls

import (
	"io/fs"
	"path"
	"slices"
	"strings"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/owner"
	"srsx/proxy/gate/permits"
	"srsx/proxy/gate/show"
	"srsx/proxy/http/hls/admit"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/transport/http1"
)

// GuardFile returns the handler for a file in this peer's own folder, which serve sends as it is. The folder may be the
// one that an origin writes to. So the gate decides on each file, and a guarded playlist gets links.
func (s *Server) GuardFile(from *http1.Request, files fs.FS, name string, serve func(*http1.Writer, *proxy.Permit)) http1.Handler {
	return http1.HandlerFunc(func(w *http1.Writer) {
		viewer := s.gate.Viewer(s.streams.RouteStatic(from, name))
		viewer.ViewerID = "" // it gets no session

		var err error
		if viewer.HasGuard && hasMediaExt(name) {
			err = s.newRequest(viewer).serveStatic(w, files, name, serve)
		} else {
			if path.Ext(name) == ".m3u8" {
				s.noteStaticMaster(from, files, name)
			}

			err = s.serveOtherFile(w, viewer.Request, serve)
		}

		if err != nil {
			w.RefuseAndLog(err)
		}
	})
}

// hasMediaExt reports whether a playlist may list a file. Another extension may follow, as in cam-7.ts.tmp.
func hasMediaExt(name string) bool {
	isOfMedia := func(ext string) bool { return link.KindOf("."+ext) != link.UnknownKind }

	return owner.ClassOf(name) != owner.PagePart && slices.ContainsFunc(strings.Split(path.Base(name), ".")[1:], isOfMedia)
}

// serveOtherFile is for a file that belongs to no show.
func (s *Server) serveOtherFile(w *http1.Writer, from *http1.Request, serve func(*http1.Writer, *proxy.Permit)) error {
	play := owner.RequestOf(s.streams.VHosts, from.Request, from.Client)

	permit, err := s.gate.Authorize(from.Context(), play)
	if err != nil {
		return err
	}

	permit.RequireViewer(play.Stream)

	if !permit.Grant().IsForAll() {
		admit.MakePrivate(&w.Header)
	}

	serve(w, permit)

	return nil
}

// CheckFile decides on the viewer of a live stream whose origin has answered with a file, such as /dvr/cam.flv.
func (s *Server) CheckFile(from *http1.Request, held *proxy.Permit) error {
	stream := held.Grant().Stream
	if !s.streams.Guarded() || s.streams.IsPublished(stream) {
		return nil
	}

	play := owner.RequestOf(s.streams.VHosts, from.Request, from.Client)
	play.Spelling = proxy.Spelling{} // its session has passed that
	play.Stream = stream
	play.Permit = permits.Link(stream)

	_, err := s.gate.Authorize(from.Context(), play)

	return err
}

func (r *request) serveStatic(w *http1.Writer, files fs.FS, name string, serve func(*http1.Writer, *proxy.Permit)) error {
	err := r.checkStatic(w)
	if err != nil {
		return err
	}

	if strings.EqualFold(path.Ext(name), ".m3u8") {
		return r.sendStaticPlaylist(w, files, name)
	}

	r.Permit().RequireViewer(r.Stream)
	r.RestrictCaching(&w.Header)
	serve(w, r.Permit())

	return nil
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

// sendStaticPlaylist sends the part that is of the viewer's show, with hints that name no origin.
func (r *request) sendStaticPlaylist(w *http1.Writer, files fs.FS, name string) error {
	text, err := r.server.fetcher.ReadStatic(r.Context(), r.Permit(), files, name, r.Stream, r.show)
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
