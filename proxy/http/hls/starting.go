package hls

import (
	"context"
	"errors"
	"net/http"
	"time"

	"srsx/lb"
	"srsx/proxy/origin/kind"
	"srsx/proxy/transport/http1"
)

// fetch is [Server.fetchLive] that waits for the first playlist of a channel that its viewer has just
// started. An origin has none before the first segment is complete, and players give up after a 404.
// It also sets otherAddressField.
func (s *Server) fetch(ctx context.Context, via *session, h hint, out *http1.OriginRequest) (*http1.Response, lb.Origin, error) {
	const retryAfter = 250 * time.Millisecond
	for {
		response, origin, err := s.fetchLive(ctx, via, h, out)
		if errors.Is(err, errSegmentLost) && isTrackSegment(out.URL.Path) {
			s.awaitNextPlaylist(ctx, via)
		}
		if err != nil || kindOf(out.URL.Path) != playlistFile {
			return response, origin, err
		}

		if s.hasOtherAddress(ctx, via.key.stream, origin, out, response.Status) {
			response.Header.Set(otherAddressField, otherSuffix)
			return response, origin, nil
		}
		if s.hasOnePartPath(ctx, via.key.stream, origin, out, response.Status) {
			response.Header.Set(otherAddressField, withoutApp)
			return response, origin, nil
		}

		s.advise(ctx, via.key.stream, origin, out, response.Status)

		isMissing := response.Status == http.StatusNotFound
		if !isMissing || s.config.IsStarting == nil || !s.config.IsStarting(via.key.stream) {
			return response, origin, nil
		}

		response.Close()
		select {
		case <-ctx.Done():
			return nil, origin, context.Cause(ctx)
		case <-time.After(retryAfter):
		}
	}
}

// advise tells the adviser whether an origin has a playlist at a stream's usual address.
func (s *Server) advise(ctx context.Context, stream lb.Stream, o lb.Origin, out *http1.OriginRequest, status int) {
	if status == http.StatusOK {
		s.config.Adviser.Served(o, stream, kind.HLS)
	}
	if status == http.StatusNotFound && isOwnFile(stream, out.URL.Path) && isAddressOf(stream, out.URL, namedPlaylist) {
		s.config.Adviser.LacksPlaylist(ctx, o, stream)
	}
}
