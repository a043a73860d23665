package httpstream

import (
	"context"
	"errors"
	"net/http"
	"time"

	"srsx/lb"
	"srsx/proxy"
)

// errNoSegment refuses a segment of which nothing is known.
var errNoSegment = errors.New("no stream has this segment")

// serveSegment serves what a playlist names.
func (s *Server) serveSegment(w *reply, r *http.Request) {
	said, hinted, ok := s.hintOf(r)
	if !ok {
		said.stream, ok = s.guessStream(r)
	}
	if !ok {
		s.turnAway(w, r, errNoSegment)
		return
	}
	s.serveViewer(w, r, proxy.Request{Stream: said.stream}, func(v *viewer) error {
		response, origin, err := s.fetch(withoutOurs(r), v.session, hinted, s.patience(r, v))
		if err != nil {
			return err
		}
		defer response.Body.Close()
		switch {
		case isLost(said.origin, origin, response.StatusCode):
			refusalOf(errSegmentLost).Write(w)
			return nil
		case response.StatusCode >= http.StatusBadRequest:
			s.passError(w, response)
			return nil
		case response.ContentLength < 0:
			if err = s.checkEndless(r, v); err != nil {
				return err
			}
		case hinted != nil:
			s.rememberSegment(answer{Response: response, origin: origin, viewer: v})
		}
		return s.passOn(w, response, v.session)
	})
}

// answer is an origin's response to a viewer's request.
type answer struct {
	*http.Response
	origin lb.Origin
	viewer *viewer
}

// serveViewer makes one request of an HLS viewer, who holds the stream by it unless it is
// shared.
func (s *Server) serveViewer(w *reply, r *http.Request, ask proxy.Request, serve func(*viewer) error) {
	viewer, err := s.enter(r, ask)
	if err != nil {
		s.turnAway(w, r, err)
		return
	}
	defer s.viewers.leave(viewer)
	s.finish(w, r, viewer, serve(viewer))
}

// finish ends the session of a request that has failed, and tells the client.
func (s *Server) finish(w *reply, r *http.Request, viewer *viewer, err error) {
	if err == nil || r.Context().Err() != nil && !errors.Is(err, proxy.ErrSlow) {
		return // done, or the player left
	}
	s.viewers.drop(viewer, err)
	w.fail(refusalOf(err))
}

// enter admits a request to the session of its viewer, which it opens if need be. Of ask it
// takes Stream and Shared. s.viewers.leave must follow unless it fails.
func (s *Server) enter(r *http.Request, ask proxy.Request) (*viewer, error) {
	request, asked := s.viewerRequest(r, ask.Stream), false
	v, err := s.viewers.enter(r.Context(), viewerKey{stream: ask.Stream, client: request.Client.Addr()},
		func(o lb.Origin) bool { return ask.Shared || s.holds(ask.Stream, o) },
		func(ctx context.Context) (proxy.Session, error) {
			request.Shared, request.Admitted = ask.Shared, s.invited(r)
			asked = !request.Admitted
			return s.config.Opener.Open(ctx, request)
		})
	if err != nil {
		return nil, err
	}
	if asked {
		v.grants.add(grant{ask.Stream, ownQuery(r.URL.RawQuery)})
	}
	if err = s.checkAccess(r, v); err != nil {
		s.viewers.leave(v)
		return nil, err
	}
	return v, nil
}

// patience is how long an origin may take to answer. It holds a blocking reload
// or a part that it announced for up to three target durations
// (draft-pantos-hls-rfc8216bis section 6.2.5.2), which is how long the viewer's
// session lasts as well.
func (s *Server) patience(r *http.Request, v *viewer) time.Duration {
	if kindOf(extOf(r)) == playlist && !r.URL.Query().Has("_HLS_msn") {
		return s.config.AnswerTimeout
	}
	return max(s.config.AnswerTimeout, s.viewers.holdOf(v))
}

// holds reports whether a stream is still on the origin, or on that behind the peer which
// takes its place, and that one alive.
func (s *Server) holds(stream lb.Stream, o lb.Origin) bool {
	p, now, placed := s.config.Finder.Lookup(stream)
	return placed && now.State != lb.Down && p.Incarnation == o.Incarnation
}
