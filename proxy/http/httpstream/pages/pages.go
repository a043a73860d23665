// Package pages passes requests that are no stream to an origin: its players, thumbnails and other files.
package pages

import (
	"context"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/semaphore"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/identify"
	"srsx/proxy/gate/owner"
	"srsx/proxy/inet"
	"srsx/proxy/origin/kind"
	"srsx/proxy/ratelimit"
	"srsx/proxy/transport/uplink"
)

const (
	maxAttempts = 8               // origins that one request tries
	timeout     = 5 * time.Second // for the head of a response; MediaMTX delays a refusal by up to 4 s

	// Each request takes a connection of an origin, and SRS does not recover from having too many.
	maxRequests = 64
	maxWait     = 5 * time.Second // for a turn
	maxDuration = 5 * time.Minute // of a turn; a player asks for the rest of a film by its range
)

var (
	// plainPath matches the paths that all origins read in the same way.
	plainPath = regexp.MustCompile(`^(/[\pL\pN_@+~-][\pL\pN_@+~() .-]*)*/?$`)
	// apiPath matches what an origin may serve on the same port for its operator.
	apiPath = regexp.MustCompile(`(?i)^/(api|rtc|metrics|debug|v[123])(/|$)`)
)

var errBusy = proxy.Refusal{Status: http.StatusServiceUnavailable, Retryable: true, Reason: "too many requests for the origins' pages"}

// Origins lists the origins, and finds that of a stream.
type Origins interface {
	Origins() []lb.OriginStatus
	Lookup(s lb.Stream) (lb.Placement, lb.Origin, bool)
}

// Config configures a [Server]. All fields are required.
type Config struct {
	Origins  Origins
	Profiles kind.Profiles
	Gate     proxy.Gate
	Log      *slog.Logger
	VHosts   identify.VHosts
	Trusted  inet.Networks // proxies that may name the client
	Uplink   *uplink.Dialer

	WithoutSecrets func(query string) string // removes what no origin may learn
}

// Server asks only SRS and MediaMTX. Other servers have their API at paths of the operator's choice.
// It is safe for concurrent use.
type Server struct {
	config    Config
	transport *uplink.Transport
	turns     *semaphore.Weighted
	refusals  *ratelimit.RefusalLog
}

// New returns a server. It keeps no connection open.
func New(c Config) *Server {
	settings := &http.Transport{DisableKeepAlives: true, DisableCompression: true, ResponseHeaderTimeout: timeout, MaxResponseHeaderBytes: 64 << 10}

	return &Server{config: c, transport: uplink.NewTransport(c.Uplink.Dial, settings), turns: semaphore.NewWeighted(maxRequests), refusals: ratelimit.NewRefusalLog(c.Log, "http")}
}

// Request is a GET or HEAD that names no stream.
type Request struct {
	*http.Request

	Port lb.Protocol // at which it came: [lb.HTTP] or [lb.API]
	// HasFallback means that the peer has a file of this name. It gives way only to an origin's file, and not to a
	// refusal or to the redirect with which MediaMTX answers any path.
	HasFallback bool
}

// Serve answers with an origin's response, or with a refusal. If no origin has the file, it writes nothing and
// returns false.
func (s *Server) Serve(w http.ResponseWriter, r Request) bool {
	if !plainPath.MatchString(r.URL.Path) || apiPath.MatchString(r.URL.Path) {
		return false
	}

	ctx, cancel := context.WithTimeout(r.Context(), maxDuration)
	defer cancel()
	r.Request = r.WithContext(ctx)

	play, permit, err := s.admit(r)
	if err == nil {
		err = s.awaitTurn(ctx)
	}
	if err != nil && r.HasFallback {
		return false
	}
	if err != nil {
		proxy.RefusalOf(err).Write(w)
		return true
	}

	for _, origin := range s.candidates(permit.Grant().Stream, &play) {
		if s.relay(w, permit, play.Stream, r, origin) {
			return true
		}
	}

	return false
}

// awaitTurn takes a turn, which ends with ctx. So does the connection to the origin, even while a slow client blocks a write.
func (s *Server) awaitTurn(ctx context.Context) error {
	wait, cancel := context.WithTimeout(ctx, maxWait)
	defer cancel()

	if s.turns.Acquire(wait, 1) != nil {
		return errBusy
	}

	context.AfterFunc(ctx, func() { s.turns.Release(1) })

	return nil
}

// admit asks the gate. A path without an extension counts as a page, and isAnswer holds the origin to that.
func (s *Server) admit(r Request) (proxy.Request, *proxy.Permit, error) {
	play := owner.RequestOf(s.config.VHosts, r.Request, s.config.Trusted.ClientOf(r.Request))
	if path.Ext(play.File) == "" {
		play.File = path.Join(play.File, "index.html")
	}

	permit, err := s.config.Gate.AuthorizePlayer(r.Context(), play)
	if err != nil && !r.HasFallback {
		s.refusals.Log(play.Client, err)
	}

	return play, permit, err
}

// candidates returns the origins to ask. The stream's own comes first, because the others have at most old thumbnails.
func (s *Server) candidates(admittedTo lb.Stream, play *proxy.Request) (origins []lb.Origin) {
	for _, stream := range append([]lb.Stream{admittedTo, play.Stream}, play.Forms...) {
		if _, origin, isPlaced := s.config.Origins.Lookup(stream); isPlaced {
			origins = append(origins, origin)
			break
		}
	}

	for _, o := range s.config.Origins.Origins() {
		isListed := slices.ContainsFunc(origins, func(other lb.Origin) bool { return other.ID == o.ID })
		if o.State != lb.Down && !isListed && len(origins) < maxAttempts {
			origins = append(origins, o.Origin)
		}
	}

	return origins
}

// relay passes on the response of one origin, and reports whether there was one.
func (s *Server) relay(w http.ResponseWriter, permit *proxy.Permit, of lb.Stream, r Request, origin lb.Origin) bool {
	permit.RequireViewer(of)

	out, ok := s.requestTo(origin, r)
	if !ok {
		return false
	}

	response, err := s.transport.RoundTrip(out)
	if err != nil {
		return false
	}
	defer response.Body.Close()

	if !s.isAnswer(r, response) {
		return false
	}

	inet.DropHopByHop(response.Header)
	response.Header.Del("Server")
	keepQuery(response.Header, r.URL)
	if s.config.Gate.GuardsPlaying() && permit.Grant().By != proxy.ByPublic {
		response.Header.Set("Cache-Control", "private, no-cache")
	}

	maps.Copy(w.Header(), response.Header)
	w.WriteHeader(response.StatusCode)
	_, _ = io.Copy(w, response.Body) // the client sees from the length that the body is cut

	return true
}

// keepQuery gives the client's own query back to a redirect that only adds a slash to the path. The origin has got
// the query without its stream key, and the page reads that key from its address.
func keepQuery(response http.Header, asked *url.URL) {
	next, err := url.Parse(response.Get("Location"))
	if err != nil || next.Host != "" || asked.ResolveReference(next).Path != asked.Path+"/" {
		return
	}

	next.RawQuery = asked.RawQuery
	response.Set("Location", next.String())
}

// requestTo returns false if the origin has no pages for the port of the request.
func (s *Server) requestTo(origin lb.Origin, r Request) (*http.Request, bool) {
	profile := s.config.Profiles.Await(r.Context(), origin)

	var endpoints []string
	switch {
	case r.Port == lb.HTTP && profile.HTTPPages:
		endpoints = origin.Endpoints.HTTP
	case r.Port != lb.HTTP && profile.WebRTCPages && len(origin.Endpoints.RTC) > 0: // without WebRTC, its first API endpoint is the Control API
		endpoints = origin.Endpoints.API
	}
	if len(endpoints) == 0 {
		return nil, false
	}

	target := url.URL{Path: r.URL.Path}
	if profile.PageQueries {
		target.RawQuery = s.config.WithoutSecrets(r.URL.RawQuery)
	}

	out, err := uplink.NewRequest(r.Context(), r.Method, endpoints[0], target.RequestURI(), nil)
	if err != nil {
		return nil, false
	}

	out.Host = r.Host
	for _, name := range []string{"Origin", "Range", "If-Range", "If-Modified-Since", "If-None-Match"} {
		out.Header[name] = r.Header[name]
	}
	if _, _, hasLogin := r.BasicAuth(); hasLogin { // a bearer token may be a stream key
		out.Header["Authorization"] = r.Header["Authorization"]
	}

	return out, true
}

// isAnswer reports whether a response is for the client.
func (s *Server) isAnswer(r Request, response *http.Response) bool {
	status := response.StatusCode
	hasFile := status == http.StatusOK || status == http.StatusPartialContent
	isHTML := strings.HasPrefix(response.Header.Get("Content-Type"), "text/html")

	switch {
	case hasFile && path.Ext(r.URL.Path) == "":
		return isHTML || !s.config.Gate.GuardsPlaying() // a recording may have no extension
	case hasFile || status == http.StatusNotModified:
		return true
	default:
		return !r.HasFallback && status >= http.StatusMultipleChoices && status != http.StatusNotFound && status < http.StatusInternalServerError
	}
}
