package hls

import (
	"compress/gzip"
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/origin/fingerprint"
	"srsx/proxy/transport/http1"
)

// errSegmentLost makes players skip a segment. After a 5xx, hls.js would retry it for half a minute.
var errSegmentLost = proxy.Refusal{Status: http.StatusNotFound, Reason: "the origin of this segment is gone"}

// proxySegment relays a segment from the origin that wrote it.
func (r *request) proxySegment(w *http1.Writer) error {
	err := r.admitAtProxy(w, r.sourceStream())
	if err != nil {
		return err
	}
	if file, ok := r.server.findSaved(r.hint, r.Host, r.URL.Path, r.URL.RawQuery); ok {
		r.sendSaved(w, file)
		return nil
	}
	response, origin, err := r.forward(r.hint, r.withContext(OriginQuery(r.URL.RawQuery)), func(query string) *http1.OriginRequest {
		out := r.server.config.Client.Forward(r.Request, query)
		r.via.allowBlocking(out)
		return out
	})
	if err != nil {
		return err
	}
	defer response.Close()
	if isLost(r.hint, origin, response.Status) {
		return errSegmentLost
	}
	if isRedirect(response.Status) {
		r.relayRedirect(w, response, origin)
		return nil
	}
	return r.relaySegment(w, response)
}

func (r *request) relaySegment(w *http1.Writer, response *http1.Response) error {
	if response.Status >= http.StatusBadRequest {
		r.endIfMissing(response.Status)
		w.RelayError(response)
		return nil
	}
	if response.Length < 0 {
		err := r.checkUnsized()
		if err != nil {
			return err
		}
	}
	r.restrictCaching(&response.Header)
	return w.Relay(response)
}

// endIfMissing ends a session that a made-up name has opened, so that it holds no placement.
func (r *request) endIfMissing(status int) {
	isNew := r.session != nil && !r.session.served.Load()
	if isNew && !r.hinted && !r.server.isPublished(r.stream) {
		r.server.viewers.end(r.session, http1.StatusError(status))
	}
}

// isLost reports whether a 404 comes from another origin than the one that wrote the segment.
func isLost(h hint, asked lb.Origin, status int) bool {
	return status == http.StatusNotFound && h.origin != fingerprint.Full{} && h.origin != fingerprintOf(asked)
}

// fetchNow sends a request to the origin that a hint names, else to that of the session. If the dial
// fails, it retries where the session leads. The caller must close the response.
func (s *Server) fetchNow(ctx context.Context, via *session, h hint, out *http1.OriginRequest) (*http1.Response, lb.Origin, error) {
	const maxTries = 3
	origin, hinted := s.originFor(via, h)
	for try := 1; ; try++ {
		if len(origin.Endpoints.HTTP) == 0 {
			return nil, origin, proxy.ErrNotServed
		}
		if !hinted && s.isOtherWriter(via, h, origin) && !hasHint(out.URL.RawQuery) {
			return nil, origin, errSegmentLost
		}
		out.Origin = origin.ID
		response, err := s.config.Client.Do(ctx, via.Session, origin.Endpoints.HTTP[0], out)
		switch {
		case !errors.Is(err, http1.ErrDial), ctx.Err() != nil:
			return response, origin, err
		case try == maxTries:
			return nil, origin, http1.OriginFailure(err)
		case !hinted:
			err = via.Unreachable(ctx, err)
			if err != nil {
				return nil, origin, err
			}
		}
		origin = via.Origin()
		hinted = false
	}
}

// isOtherWriter reports whether an origin has taken over from the one that a hint names. It uses the
// same file names for other media.
func (s *Server) isOtherWriter(via *session, h hint, origin lb.Origin) bool {
	if !h.fresh || h.located {
		return false
	}
	writer, known := s.findOrigin(h.origin)
	if left := via.left.Load(); left != nil && left.fingerprint == h.origin {
		writer.ID = left.id
		known = true
	}
	placement, _, _ := s.config.Finder.Lookup(via.key.stream)
	hasPublisher := placement.Publishing || via.published.Load()
	return known && writer.ID != origin.ID && hasPublisher && placement.Origin == origin.ID
}

// originFor returns the origin of a fresh hint while it is up, else that of the session.
func (s *Server) originFor(via *session, h hint) (origin lb.Origin, hinted bool) {
	origin = via.Origin()
	if !h.fresh || h.origin == via.fingerprintOf(&origin) {
		return origin, h.fresh
	}
	if other, found := s.findOrigin(h.origin); found && other.State != lb.Down {
		return other, true
	}
	return origin, false
}

func fingerprintOf(o lb.Origin) fingerprint.Full { return fingerprint.Of(o.ID, o.Incarnation) }

func (s *Server) findOrigin(f fingerprint.Full) (lb.Origin, bool) {
	return s.origins.Find(f, s.config.Finder, time.Now())
}

// isUp reports whether an incarnation of an origin is registered and not down.
func (s *Server) isUp(f fingerprint.Full) bool {
	o, found := s.findOrigin(f)
	status, _ := s.config.Finder.Origin(o.ID)
	return found && status.State != lb.Down
}

// playlistBody returns a playlist's body. It decompresses gzip, which some origins send unasked.
func playlistBody(response *http1.Response) (io.Reader, error) {
	if response.Length > maxPlaylist {
		return nil, errPlaylistTooLong
	}
	if !strings.EqualFold(response.Header.Get("Content-Encoding"), "gzip") {
		return response, nil
	}
	response.Header.Del("Content-Encoding")
	response.Length = -1
	body, err := gzip.NewReader(response)
	return body, http1.OriginFailure(err)
}
