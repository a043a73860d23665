package hls

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"io"
	"maps"
	"net/http"
	"strconv"
	"strings"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/http/hls/cache"
	"srsx/proxy/media/m3u8"
	"srsx/proxy/session/access"
	"srsx/proxy/transport/http1"
)

// errTooFarAhead refuses a blocking reload (rfc8216bis section 6.2.5.2).
var errTooFarAhead = proxy.Refusal{Status: http.StatusBadRequest, Reason: "the playlist is far from there"}

// lookup is the result of a cache lookup. The caller must release the item, also after an error.
type lookup struct {
	*entry // nil after an error

	item *cacheItem
	hit  bool
	err  error
}

func (r *request) serveFromCache(w *http1.Writer) error {
	if r.server.config.Guarded() { // a refused viewer causes no fetch, and does not learn what exists
		err := r.admit(w)
		if err != nil {
			return err
		}
	}
	if r.isRecording { // it is long, and its query may select a part
		return r.bypassCache(w)
	}
	var found lookup
	if login := r.Header["Authorization"]; len(login) > 0 {
		found = r.lookUpWithLogin(login[0])
	} else {
		found = r.lookUpVariant()
	}
	defer found.item.Release()

	if errors.Is(found.err, errOtherFormat) || (found.err == nil && found.status == errOtherFormat.Status) {
		r.expireMaster()
	}

	switch {
	case r.mustBypass(found):
		return r.bypassCache(w)
	case found.err != nil:
		return found.err
	case found.status != http.StatusOK && found.location == "" && !found.atOther:
		if r.session != nil && r.isPlaylist && found.status != http.StatusUnauthorized {
			r.server.viewers.end(r.session, http1.StatusError(found.status)) // there is no stream to watch
		}
		r.endIfMissing(found.status)
		w.CORS = r.server.config.CORS.Known(r.Request, r.stream)
		w.Refuse(http1.OriginRefusal(found.status))
		w.Header = append(w.Header, found.header...)
		return nil
	}
	err := r.admitToPull(w)
	if err != nil {
		return err
	}
	if found.atOther {
		r.sendOtherAddress(w, found.otherForm)
		return nil
	}
	if found.location != "" {
		r.sendRedirect(w, found.entry)
		return nil
	}
	if found.unsized {
		err = r.checkUnsized()
		if err != nil {
			return err
		}
	}
	if found.unlinked {
		r.noteUnlinked()
	}
	w.Header = append(w.Header, found.header...)
	w.Header.Add("Age", strconv.Itoa(int(time.Since(found.created)/time.Second)))
	w.Header.Add("X-Cache", r.server.config.Metrics.count(found))
	r.restrictCaching(&w.Header)
	if r.isPlaylist {
		return r.sendPlaylist(w, found)
	}
	return r.sendSegment(w, found)
}

// admitToPull admits the viewer of a file that exists.
func (r *request) admitToPull(w *http1.Writer) error {
	err := r.admit(w)
	if err != nil {
		return err
	}
	r.server.pulls.countViewer(r.session)
	w.CORS = r.server.config.CORS.For(r.Request, r.stream, r.resource.query)
	return nil
}

// lookUp finds the file or fetches it. Blocking reloads for one position share one request,
// which upstream holds until it has that position.
func (r *request) lookUp() lookup {
	if !r.isPlaylist {
		return r.getShared()
	}
	at := r.reload
	found := r.latestPlaylist(at)
	switch {
	case found.err != nil, !mustWait(found.media, at):
		return found
	case isTooFarAhead(found.media, at):
		return lookup{item: found.item, err: errTooFarAhead}
	}
	found.item.Release()
	res := r.resource
	previous := found.entry
	return r.get(res.key+separator+withReload("", at), func(ctx context.Context, item *cacheItem, _ *entry) error {
		return res.fillPlaylist(ctx, item, previous, at)
	})
}

// latestPlaylist returns a fresh playlist. For a blocking reload a recent one is enough: if it
// has the position already, the viewer lags and will reload at once.
func (r *request) latestPlaylist(at *m3u8.Position) lookup {
	if at != nil {
		item, ok := r.server.cache.Find(r.resource.key)
		if ok {
			e, _ := item.Wait(r.Context()) // it is complete
			if e.isRecent() && !isTooFarAhead(e.media, at) {
				return lookup{entry: e, item: item, hit: true}
			}
			item.Release()
		}
	}
	found := r.getShared()
	if found.err != nil || found.preloadKey == "" {
		return found
	}
	// Once the announced part is complete, some players reload to learn the next one.
	part, complete := r.server.cache.Find(found.preloadKey)
	if !complete {
		return found
	}
	part.Release()
	found.item.Expire()
	found.item.Release()
	return r.getShared()
}

// getShared returns the item that all viewers share. If its fetch failed because of another
// viewer's token or limits, this viewer gets a fetch of its own. So it does after a redirect, which
// may repeat that token.
func (r *request) getShared() lookup {
	res := r.resource
	found := r.get(res.key, res.fill)
	otherRefused := found.err == nil && found.status != http.StatusOK && !found.atOther &&
		found.viewerQuery != res.viewerQuery && r.server.config.UpstreamQuery == ""
	otherLimited := found.hit && errors.Is(found.err, lb.ErrLimit)
	otherDenied := res.login != "" && found.hit && found.err == nil && isDenial(found.status)
	if !otherRefused && !otherLimited && !otherDenied {
		return found
	}
	found.item.Release()
	return r.get(res.key+separator+res.viewerQuery+separator+r.Client.Addr().String(), res.fill)
}

func (r *request) get(key string, fill cache.Fetch[*entry]) (found lookup) {
	found.item, found.hit = r.server.cache.Get(r.Context(), key, fill)
	found.entry, found.err = found.item.Wait(r.Context())
	return found
}

func (r *request) mustBypass(found lookup) bool {
	switch {
	case r.isPlaylist:
		return false
	case found.err != nil:
		return errors.Is(found.err, errUncacheable) || errors.Is(found.err, cache.ErrTooLong)
	case found.status != http.StatusOK, r.Header.Get("Range") == "":
		return false
	default: // only upstream can resolve a range of a growing body
		size := found.item.Size()
		return size < 0 || r.outgrows(size)
	}
}

// bypassCache relays a segment for this viewer alone.
func (r *request) bypassCache(w *http1.Writer) error {
	err := r.admitToPull(w)
	if err != nil {
		return err
	}
	s := r.server
	pull, err := s.enterPull(r.Context(), r.resource.source(), r.Client)
	if err != nil {
		return err
	}
	defer s.pulls.leave(pull)
	query := r.resource.query
	if r.isRecording {
		query = joinQuery(s.config.UpstreamQuery, r.resource.viewerQuery)
	}
	response, _, err := r.resource.send(r.Context(), pull, query, func(query string) *http1.OriginRequest {
		out := s.config.Client.Forward(r.Request, access.PullQuery(pull, query))
		if r.hinted || r.resource.hasSession() {
			// The edge has fetched the playlist, and the origin may bind its links to that address.
			maps.DeleteFunc(out.Header, func(name string, _ []string) bool { return namesClient(name) })
		}
		return out
	})
	if err != nil {
		return err
	}
	defer response.Close()
	s.notePulled(pull, response.Status)
	s.config.Metrics.bypasses.Inc()
	response.Header.Set("X-Cache", "BYPASS")
	return r.relaySegment(w, response)
}

func (r *request) sendPlaylist(w *http1.Writer, found lookup) error {
	r.server.viewers.setTarget(r.session, found.media.Target)
	r.session.notePlaylist(cmp.Or(found.media.Longest, found.media.Target), found.media.Next.Segment)
	if found.templates != nil {
		return r.sendPersonal(w, found)
	}
	tag := r.viewerTag()
	offset := int64(0)
	deltaSize := found.item.Size() - found.fullSize - found.gzipSize
	if found.gzipSize > 0 {
		w.Header.Add("Vary", "Accept-Encoding")
	}
	w.Length = found.fullSize
	switch {
	case deltaSize > 0 && r.params.Has(paramSkip):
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
		return sendBody(w, body, w.Length)
	}
	in := r.server.readers.Get().(*bufio.Reader) //nolint:errcheck // the pool holds nothing else
	defer r.server.readers.Put(in)
	in.Reset(io.LimitReader(body, w.Length))
	w.Length = -1
	w.Header.Set("Cache-Control", privateCache)
	return sendTagged(w, in, tag)
}

// sendPersonal rewrites a playlist with the viewer's variables. The URIs of a master also get the
// viewer's own query.
func (r *request) sendPersonal(w *http1.Writer, found lookup) error {
	if r.resource.viewerQuery != "" || r.viewerID != "" {
		w.Header.Set("Cache-Control", privateCache)
	}
	in := r.server.readers.Get().(*bufio.Reader) //nolint:errcheck // the pool holds nothing else
	defer r.server.readers.Put(in)
	body := found.item.NewReader(r.Context())
	var with *rewriter
	for _, t := range found.templates {
		with = new(*t.with).after(with)
		with.viewer.query = r.URL.RawQuery
		with.viewerTag = r.viewerTag()
		if found.media.Target == 0 {
			with.viewerQuery = r.resource.viewerQuery
		}
		in.Reset(io.LimitReader(body, t.size))
		err := with.stream(w, in)
		if err != nil {
			return err
		}
	}
	return nil
}

func (r *request) sendSegment(w *http1.Writer, found lookup) error {
	body := found.item.NewReader(r.Context())
	size := found.item.Size()
	switch {
	case size < 0 && w.HasBody():
		return w.Copy(body)
	case size < 0, !isConditional(r.Header):
		w.Length = size
		return sendBody(w, body, size)
	}
	modified, _ := http.ParseTime(found.header.Get("Last-Modified"))
	out := &rangeWriter{ResponseWriter: w.Standard(), to: w, body: body}
	http.ServeContent(out, r.Request.Request, "", modified, body)
	return out.err
}

// isConditional reports whether a request has a range or a precondition.
func isConditional(h http.Header) bool {
	for name := range h {
		if name == "Range" || strings.HasPrefix(name, "If-") {
			return true
		}
	}
	return false
}

// rangeWriter lets [http.ServeContent] use sendBody. FFmpeg requests each segment as a range.
type rangeWriter struct {
	http.ResponseWriter

	to   *http1.Writer
	body *cache.Reader
	err  error // ServeContent drops it
}

func (w *rangeWriter) ReadFrom(from io.Reader) (int64, error) {
	if part, ok := from.(*io.LimitedReader); ok && part.R == w.body {
		w.err = sendBody(w.to, w.body, part.N)
		return part.N, w.err
	}
	return io.Copy(w.ResponseWriter, from)
}

// sendBody sends size bytes of a cached body, which may still be arriving.
func sendBody(w *http1.Writer, body *cache.Reader, size int64) error {
	for size > 0 && w.HasBody() {
		piece, err := body.Next(size)
		if err != nil {
			return err
		}
		size -= piece.Size
		if piece.File != nil {
			err = w.SendFile(piece.File, piece.Offset, piece.Size)
		} else {
			_, err = w.Write(piece.Bytes)
			if err == nil && size > 0 {
				err = w.Flush()
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}
