package cached

import (
	"cmp"
	"io"

	"srsx/proxy/http/hls/link/params"
	"srsx/proxy/http/hls/playlist"
	"srsx/proxy/http/hls/rewrite"
	"srsx/proxy/http/hls/store"
	"srsx/proxy/transport/http1"
)

func (r *request) sendPlaylist(w *http1.Writer, found lookup) error {
	r.server.Sessions.Viewers.SetTarget(r.Session, found.media.Target)
	r.Session.NotePlaylist(cmp.Or(found.media.Longest, found.media.Target), found.media.Next.Segment)
	if found.templates != nil {
		return r.sendPersonal(w, found)
	}

	tag := r.ViewerTag()
	offset := int64(0)
	deltaSize := found.item.Size() - found.fullSize - found.gzipSize
	if found.gzipSize > 0 {
		w.Header.Add("Vary", "Accept-Encoding")
	}

	w.Length = found.fullSize
	switch {
	case deltaSize > 0 && r.Params.Has(params.Skip):
		offset = found.fullSize
		w.Length = deltaSize
	case found.gzipSize > 0 && r.AcceptsGzip() && tag == "":
		offset = found.fullSize + deltaSize
		w.Length = found.gzipSize
		w.Header.Add("Content-Encoding", "gzip")
	}

	body := found.item.NewReader(r.Context())
	if offset > 0 {
		_, _ = body.Seek(offset, io.SeekStart) // it is in range
	}
	if tag == "" {
		return store.SendBody(w, body, w.Length)
	}

	in := r.server.readers.Get()
	defer r.server.readers.Put(in)
	in.Reset(io.LimitReader(body, w.Length))
	w.Length = -1
	w.Header.Set("Cache-Control", playlist.PrivateCache)
	return rewrite.SendTagged(w, in, tag)
}

// sendPersonal rewrites a playlist with the viewer's variables. The URIs of a master also get the
// viewer's own query.
func (r *request) sendPersonal(w *http1.Writer, found lookup) error {
	if r.resource.viewerQuery != "" || r.ViewerID != "" {
		w.Header.Set("Cache-Control", playlist.PrivateCache)
	}

	in := r.server.readers.Get()
	defer r.server.readers.Put(in)
	body := found.item.NewReader(r.Context())
	var with *rewrite.Rewriter
	for _, t := range found.templates {
		with = new(*t.with).After(with)
		with.SetViewer(r, r.URL.RawQuery, r.ViewerTag())
		if found.media.Target == 0 {
			with.ViewerQuery = r.resource.viewerQuery
		}

		in.Reset(io.LimitReader(body, t.size))
		err := with.Stream(w, in)
		if err != nil {
			return err
		}
	}
	return nil
}
