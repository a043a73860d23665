package httpstream

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"path"
	"strconv"
	"strings"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/httpstream/cache"
)

// serveCached serves a playlist, or what one names, from the cache: whatever the number of
// its viewers, each edition and each segment is fetched once. There is a session once there
// is something to send: what does not exist costs none.
func (s *Server) serveCached(w *reply, r *http.Request, k kind) {
	want, err := s.wantedBy(r, k)
	if err == nil && k == playlist {
		err = s.servePlaylistCached(w, r, want)
	} else if err == nil {
		err = s.serveSegmentCached(w, r, want)
	}
	if err != nil {
		s.turnAway(w, r, err)
	}
}

// viewing sends something to a viewer as a part of its session.
func (s *Server) viewing(w *reply, r *http.Request, want wanted, send func(*viewer) error) {
	s.serveViewer(w, r, proxy.Request{Stream: want.stream, Shared: true}, func(v *viewer) error {
		s.pulls.serve(v)
		return send(v)
	})
}

// get returns what is wanted from the cache, or has it fetched. The caller must release it.
// Upstream may have refused the words of another viewer, not the thing itself, or that one
// was over a limit: then it is asked for this one.
func (s *Server) get(ctx context.Context, want wanted, fetch cache.Fetch[answered]) (item *cache.Item[answered], found bool) {
	item, found = s.cache.Get(ctx, want.name(), fetch)
	what, err := item.Wait(ctx)
	refused := err == nil && what.status >= http.StatusBadRequest && what.own != want.own && s.config.UpstreamQuery == ""
	limited := found && errors.Is(err, lb.ErrLimit)
	if !refused && !limited {
		return item, found
	}
	item.Release()
	return s.cache.Get(ctx, strings.Join([]string{want.name(), want.own, want.client.Addr().String()}, sealMark), fetch)
}

// serveSegmentCached serves what a playlist names.
func (s *Server) serveSegmentCached(w *reply, r *http.Request, want wanted) error {
	item, found := s.get(r.Context(), want, s.fetchSegment(want))
	defer item.Release()
	what, err := item.Wait(r.Context())
	// Of a body that grows, only upstream knows what a range is.
	if errors.Is(err, errUnshared) || errors.Is(err, cache.ErrTooLong) || err == nil && item.Size() < 0 && r.Header.Get("Range") != "" {
		s.viewing(w, r, want, func(v *viewer) error { return s.sendUnshared(w, r, want, v) })
		return nil
	}
	if err != nil {
		return err
	}
	if what.status != http.StatusOK {
		refusedUpstream(what.status).Write(w)
		return nil
	}
	body := item.Read(r.Context())
	s.viewing(w, r, want, func(v *viewer) error {
		if what.unsized {
			if err := s.checkEndless(r, v); err != nil {
				return err
			}
		}
		what.tell(w.Header())
		w.Header().Set("X-Cache", s.config.Metrics.answered(found))
		defer func() { v.session.Count(0, body.Taken()) }()
		if item.Size() < 0 {
			return s.sendOn(w, r, body)
		}
		s.repeats.note(r, repeat{stream: want.stream, name: want.name()})
		changed, _ := http.ParseTime(what.header.Get("Last-Modified"))
		w.begun = true
		http.ServeContent(w.ResponseWriter, r, path.Base(r.URL.Path), changed, body)
		return nil // a body that breaks off has its connection closed by net/http
	})
	return nil
}

// sendOn sends a body of unknown length, as it comes.
func (s *Server) sendOn(w *reply, r *http.Request, body *cache.Reader) error {
	if r.Method == http.MethodHead {
		w.WriteHeader(http.StatusOK)
		return nil
	}
	control := http.NewResponseController(w)
	_, read, written := s.copyTo(writerFunc(func(b []byte) (int, error) {
		n, err := w.Write(b)
		if err == nil {
			err = control.Flush()
		}
		return n, err
	}), body)
	if written != nil {
		return writeFailed(written)
	}
	return read
}

type writerFunc func(b []byte) (int, error)

func (f writerFunc) Write(b []byte) (int, error) { return f(b) }

// sendUnshared passes on what upstream has for this viewer alone.
func (s *Server) sendUnshared(w *reply, r *http.Request, want wanted, v *viewer) error {
	by, err := s.pulling(r.Context(), &want)
	if err != nil {
		return err
	}
	defer s.pulls.leave(by)
	own := r.Clone(r.Context())
	own.URL.RawQuery = want.query
	response, _, err := s.fetch(own, by.session, want.origin, s.config.AnswerTimeout)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.ContentLength < 0 {
		if err = s.checkEndless(r, v); err != nil {
			return err
		}
	}
	s.config.Metrics.passed.Inc()
	w.Header().Set("X-Cache", "BYPASS")
	return s.passOn(w, response, v.session)
}

// refusedUpstream is what a viewer hears of an upstream that has nothing for it.
func refusedUpstream(status int) proxy.Refusal {
	return proxy.Refusal{Status: status, Reason: "the origin refused: " + http.StatusText(status)}
}

// tell puts what is known of an answer into a header for a viewer.
func (a *answered) tell(h http.Header) {
	maps.Copy(h, a.header)
	h.Set("Age", strconv.Itoa(a.age()))
}

// age is how old the answer is, in seconds (RFC 9111 section 5.1).
func (a *answered) age() int { return int(time.Since(a.at) / time.Second) }

// servePlaylistCached serves the edition of a playlist that a viewer wants.
func (s *Server) servePlaylistCached(w *reply, r *http.Request, want wanted) error {
	query := r.URL.Query()
	item, found, err := s.edition(r.Context(), want, positionIn(query))
	if err != nil {
		return err
	}
	defer item.Release()
	what, err := item.Wait(r.Context())
	if err != nil {
		return err
	}
	if what.status != http.StatusOK {
		refusedUpstream(what.status).Write(w)
		return nil
	}
	text, err := item.Read(r.Context()).ReadAll()
	if err != nil {
		return err
	}
	switch {
	case what.edit != nil:
		edit := *what.edit
		if want.own != "" {
			edit.more = "&" + want.own
		}
		if text, err = edit.all(text); err != nil {
			return err
		}
	case what.delta > 0 && query.Has(reloadDelta):
		text = text[what.delta:]
	case what.delta > 0:
		text = text[:what.delta]
	}
	s.viewing(w, r, want, func(v *viewer) error {
		what.tell(w.Header())
		w.Header().Set("X-Cache", s.config.Metrics.answered(found))
		w.Header().Set("Content-Length", strconv.Itoa(len(text)))
		if what.edit != nil && want.own != "" {
			w.Header().Set("Cache-Control", "private, no-cache")
		}
		s.viewers.lengthen(v, what.media.target)
		if what.edit == nil && !strings.Contains(r.URL.RawQuery, "_HLS_") {
			s.repeats.note(r, repeat{stream: want.stream, name: want.name()})
		}
		if r.Method == http.MethodHead {
			w.WriteHeader(http.StatusOK)
			return nil
		}
		n, err := w.Write(text)
		v.session.Count(0, int64(n))
		if err != nil {
			return writeFailed(err)
		}
		return nil
	})
	return nil
}

// positionIn reads what a blocking reload waits for; nil: it is none.
func positionIn(query url.Values) *position {
	segment, err := strconv.ParseUint(query.Get(reloadSegment), 10, 31)
	if err != nil {
		return nil
	}
	part, err := strconv.ParseUint(query.Get(reloadPart), 10, 16)
	if err != nil {
		return &position{segment: int(segment), part: wholeSegment}
	}
	return &position{segment: int(segment), part: int(part)}
}

// errFuture refuses a reload that waits for what is far from being made (rfc8216bis section
// 6.2.5.2).
var errFuture = errors.New("the playlist is far from there")

// edition returns the newest edition of a playlist, which the caller must release. With a
// position it is one that has it: upstream holds that back until it is made, and all who wait
// for the same wait together.
func (s *Server) edition(ctx context.Context, want wanted, at *position) (item *cache.Item[answered], found bool, err error) {
	item, found = s.newest(ctx, want, at)
	what, err := item.Wait(ctx)
	if err != nil || !what.media.lacks(at) {
		return item, found, nil //nolint:nilerr // who has the item hears of it
	}
	item.Release()
	if what.media.isFuture(at) {
		return nil, false, errFuture
	}
	item, found = s.cache.Get(ctx, want.name()+at.in(sealMark), s.fetchPlaylist(want, what, at))
	return item, found, nil
}

// newest returns the newest edition of a playlist. For who waits for a position that is one
// of late: if it is there already, the viewer lags and will ask for more at once.
func (s *Server) newest(ctx context.Context, want wanted, at *position) (item *cache.Item[answered], found bool) {
	if at != nil {
		if item, found = s.cache.Find(want.name()); found {
			what, _ := item.Wait(ctx) // it is there
			if time.Since(what.at) < 3*what.media.target && !what.media.isFuture(at) {
				return item, true
			}
			item.Release()
		}
	}
	item, found = s.get(ctx, want, s.fetchPlaylist(want, answered{}, nil))
	what, err := item.Wait(ctx)
	if err != nil || !s.isOutdated(what) {
		return item, found
	}
	item.Expire()
	item.Release()
	return s.get(ctx, want, s.fetchPlaylist(want, answered{}, nil))
}

// isOutdated reports whether the part that an edition announces has been made since: some
// players ask for the playlist then, to learn what comes after.
func (s *Server) isOutdated(what answered) bool {
	if what.announced == "" {
		return false
	}
	made, found := s.cache.Find(what.announced)
	if found {
		made.Release()
	}
	return found
}
