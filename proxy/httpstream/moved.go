package httpstream

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/httpstream/continuity"
)

// runParameter keeps the URIs of a stream's runs apart; see [continuity.Section]. No origin
// gets it.
const runParameter = "srsxrun"

// Playlists returns what keeps playlists going when their streams move.
func (s *Server) Playlists() *continuity.Tracker { return s.playlists }

func fingerprintOf(o lb.Origin) proxy.Fingerprint { return proxy.FingerprintOf(o.ID, o.Incarnation) }

// isUp reports whether an incarnation of an origin is registered and not down.
func (s *Server) isUp(origin proxy.Fingerprint) bool {
	o, found := s.prints.Find(origin, s.config.Finder, time.Now())
	status, _ := s.config.Finder.Origin(o.ID)
	return found && status.State != lb.Down
}

// tracked describes a request for a playlist. Requests with the same credentials share one.
func tracked(stream lb.Stream, u *url.URL, credentials ...string) continuity.Request {
	sum := sha256.Sum256([]byte(strings.Join(credentials, sealMark)))
	return continuity.Request{Playlist: stream.String() + " " + u.EscapedPath(), Audience: hex.EncodeToString(sum[:16]), Sent: time.Now()}
}

// trackedViewer describes a request that reaches the origin as the viewer made it.
func trackedViewer(stream lb.Stream, r *http.Request) continuity.Request {
	query := ofResource(ownQuery(r.URL.RawQuery))
	request := tracked(stream, r.URL, query, r.Header.Get("Authorization"), r.Header.Get("Cookie"))
	request.Context, request.Self = r.URL.Query().Get("hls_ctx"), r.URL.EscapedPath()+"?"
	if query != "" {
		request.Self += query + "&"
	}
	return request
}

// standIn returns the last playlist in place of an origin's status or an error that a move
// explains, else nil. Refusals of the viewer are not among them.
func (s *Server) standIn(ctx context.Context, request continuity.Request, origin lb.Origin, status int, err error) []continuity.Section {
	isOutage := slices.ContainsFunc([]error{
		errAnswer, errSilent, errCutShort, proxy.ErrUnreachable, proxy.ErrMoved, proxy.ErrDrained, proxy.ErrRemoved, lb.ErrNoOrigin, lb.ErrUndecided,
	}, func(outage error) bool { return errors.Is(err, outage) })
	switch {
	case ctx.Err() != nil:
		return nil
	case isOutage, status >= http.StatusBadGateway && status <= http.StatusGatewayTimeout:
		return s.playlists.Failed(ctx, request)
	case status == http.StatusNotFound, status == http.StatusBadRequest: // 400: a blocking reload that is far ahead
		return s.playlists.Missing(ctx, request, fingerprintOf(origin))
	default:
		return nil
	}
}

// originQuery puts the delivery directives of a query into the numbers of an origin.
func (s *Server) originQuery(request continuity.Request, origin lb.Origin, query string) string {
	if !strings.Contains(query, "_HLS_") {
		return query
	}
	offset, renumbered, known := s.playlists.Offset(request, fingerprintOf(origin))
	if known && !renumbered {
		return query
	}
	values, _ := url.ParseQuery(query) // the directives are among what can be read
	query = without(query, func(part string) bool { return strings.HasPrefix(part, "_HLS_") })
	if at := positionIn(values); known && at != nil && at.segment >= offset {
		at.segment -= offset
		return at.in(query)
	}
	return query
}

// rewriteOf returns how the URIs of a section are rewritten, but for their hints. own are the
// hosts by which the playlist was fetched.
func (s *Server) rewriteOf(section continuity.Section, playlistPath string, own []string) *rewrite {
	o, _ := s.prints.Find(section.Origin, s.config.Finder, time.Now())
	return &rewrite{base: &url.URL{Path: playlistPath}, own: slices.Concat(own, o.Endpoints.HTTP), run: section.Run}
}

// withRun adds the run of a stream to a query.
func withRun(query string, run int) string {
	if run == 0 {
		return query
	}
	return strings.TrimPrefix(query+"&", "&") + runParameter + "=" + strconv.Itoa(run)
}

// errSegmentLost refuses a segment that a playlist has listed before its origin died.
var errSegmentLost = errors.New("the origin of this segment is gone")

// isLost reports whether a 404 comes from another origin than the one that wrote the segment.
func isLost(wrote proxy.Fingerprint, asked lb.Origin, status int) bool {
	return status == http.StatusNotFound && wrote != proxy.Fingerprint{} && wrote != fingerprintOf(asked)
}
