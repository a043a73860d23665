package httpstream

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/identify"
)

// What an origin may do wrong once it is connected.
var (
	errAnswer   = errors.New("origin's answer is not usable")
	errSilent   = errors.New("origin does not answer in time")
	errCutShort = errors.New("origin's body is cut short")
)

// ask returns the request for an origin that a client's request becomes: its
// own path, query and Host, with the client's real address.
func (s *Server) ask(ctx context.Context, r *http.Request, o lb.Origin) (*http.Request, error) {
	if len(o.Endpoints.HTTP) == 0 {
		return nil, proxy.ErrNotServed
	}
	out, err := http.NewRequestWithContext(ctx, r.Method, "/", http.NoBody)
	if err != nil {
		return nil, fmt.Errorf("ask origin: %w", err)
	}
	// Not by way of a URL's text: to parse it again would change the query.
	out.URL = &url.URL{
		Scheme: "http", Host: o.Endpoints.HTTP[0], Path: r.URL.Path, RawPath: r.URL.RawPath,
		RawQuery: r.URL.RawQuery,
	}
	if strings.Contains(r.URL.RawQuery, runParameter) {
		out.URL.RawQuery = without(r.URL.RawQuery, func(part string) bool { return strings.HasPrefix(part, runParameter+"=") })
	}
	out.Host = r.Host
	out.Header = r.Header.Clone()
	identify.DropHopByHop(out.Header)
	if r.RemoteAddr != "" { // else it is our own, for many
		s.config.Trusted.SetForwarded(out.Header, r)
	}
	if out.Header.Get("User-Agent") == "" {
		out.Header.Set("User-Agent", "") // else net/http names itself
	}
	out.Header.Set("Accept-Encoding", "identity") // playlists are rewritten, media is compressed
	if kindOf(extOf(r)) == playlist {
		out.Header.Del("Range") // of the bytes before the hints
		out.Header.Del("If-Range")
	}
	out.Header.Set(proxy.HopHeader, proxy.AppendHop(r.Header.Get(proxy.HopHeader), s.config.NodeID))
	return out, nil
}

// withoutOurs returns a client's request without our hint. What an edge asks for keeps the
// one that it has from the peer before it.
func withoutOurs(r *http.Request) *http.Request {
	return withQuery(r, withoutHint(r.URL.RawQuery))
}

func withQuery(r *http.Request, query string) *http.Request {
	if query == r.URL.RawQuery {
		return r
	}
	own, target := r.WithContext(r.Context()), *r.URL
	target.RawQuery = query
	own.URL = &target
	return own
}

// withoutHint removes our parameter from a query and leaves the rest, order and
// spelling included: it may be signed.
func withoutHint(query string) string {
	if !strings.Contains(query, hintParameter+"=") {
		return query
	}
	var kept []string
	for part := range strings.SplitSeq(query, "&") {
		if !strings.HasPrefix(part, hintParameter+"=") {
			kept = append(kept, part)
		}
	}
	return strings.Join(kept, "&")
}

// fetch asks the hinted origin, else that of the session. A refused connection
// is tried again where the session says: a GET may be repeated. The origin has
// wait for its header, and for each further piece of the body.
func (s *Server) fetch(r *http.Request, session proxy.Session, hinted *lb.Origin, wait time.Duration) (*http.Response, lb.Origin, error) {
	const tries = 3
	for try := 1; ; try++ {
		origin := session.Origin()
		if hinted != nil {
			origin = *hinted
		}
		request, err := s.ask(proxy.Traced(r.Context(), session), r, origin)
		if err != nil {
			return nil, origin, err
		}
		response, err := s.kept.roundTrip(request, wait)
		if err == nil {
			return response, origin, nil
		}
		if !isDialError(err) || r.Context().Err() != nil {
			return nil, origin, err
		}
		if try == tries {
			return nil, origin, fmt.Errorf("%w: %w", errAnswer, err)
		}
		if hinted != nil {
			hinted = nil // it is gone: the stream may be elsewhere
			continue
		}
		if err = session.Unreachable(r.Context(), err); err != nil {
			return nil, origin, err
		}
	}
}

func isDialError(err error) bool {
	var op *net.OpError
	return errors.As(err, &op) && op.Op == "dial"
}

// isFinal reports whether a status may be passed on as an answer: net/http
// reads some that it does not write.
func isFinal(status int) bool { return status >= http.StatusOK && status <= 599 }

func silentIfTimeout(err error) error {
	if err == nil || errors.Is(err, io.EOF) {
		return err
	}
	var timeout interface{ Timeout() bool }
	if errors.As(err, &timeout) && timeout.Timeout() {
		return errSilent
	}
	return err
}
