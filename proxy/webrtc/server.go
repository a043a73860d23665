// Package webrtc proxies WebRTC signalling: WHIP (RFC 9725), WHEP and SRS's JSON API. It forwards
// an offer to the stream's origin and rewrites the answer, so that media passes through this peer's
// relay. An edge answers its viewers itself, and so does a peer that terminates WHIP for its encoders.
package webrtc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/netip"
	"strconv"
	"sync"
	"time"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/proxy/gate/identify"
	"srsx/proxy/gate/streamkey"
	"srsx/proxy/inet"
	"srsx/proxy/origin/advice"
	"srsx/proxy/origin/fingerprint"
	"srsx/proxy/origin/kind"
	"srsx/proxy/ratelimit"
	"srsx/proxy/session/viewerid"
	"srsx/proxy/transport/hop"
	"srsx/proxy/transport/uplink"
	"srsx/proxy/webrtc/relay"
	"srsx/proxy/webrtc/secure"
)

var (
	errBody        = proxy.Refusal{Status: http.StatusBadRequest, Reason: "body not read"}
	errJSON        = proxy.Refusal{Status: http.StatusBadRequest, Reason: "not a JSON object with streamurl and sdp"}
	errNoResource  = proxy.Refusal{Status: http.StatusNotFound, Reason: "no such resource"}
	errMethod      = proxy.Refusal{Status: http.StatusMethodNotAllowed, Reason: "method not served here"}
	errTooLong     = proxy.Refusal{Status: http.StatusRequestEntityTooLarge, Reason: fmt.Sprintf("body of more than %d bytes", maxBody)}
	errAnswer      = proxy.Refusal{Status: http.StatusBadGateway, Reason: "origin's answer is not usable"}
	errHungUp      = proxy.Refusal{Status: http.StatusBadGateway, Reason: "origin refused the request by closing the connection: see its log"}
	errRefusedJSON = proxy.Refusal{Status: http.StatusBadGateway, Reason: "origin refused the request: see its log"}
	errCandidates  = proxy.Refusal{Status: http.StatusServiceUnavailable, Retryable: true, Reason: "addresses of this peer are not known"}
	errTimeout     = proxy.Refusal{Status: http.StatusGatewayTimeout, Retryable: true, Reason: "origin does not answer in time"}
)

// Secret signs routes and hints. All peers of a cluster share it.
type Secret [32]byte

// Paths are an origin's URL templates, with {vhost}, {app} and {stream}. Empty means those of its kind.
type Paths struct{ WHIP, WHEP string }

// Config of a [Server]. Zero values mean the defaults.
type Config struct {
	Opener  proxy.Opener  // required
	Finder  relay.Finder  // required
	Secret  func() Secret // required; may change when the peer joins its cluster
	VHosts  identify.VHosts
	Keys    streamkey.Keys                              // default: none
	Recheck func(grant proxy.Grant, publish bool) error // see [relay.Config]
	Trusted inet.Networks                               // may set X-Forwarded-For and clientip
	NodeID  string                                      // of this peer, in the hop mark

	ViewerID viewerid.Parameter // default: viewers have no id

	// GuardsPlaying is that of [relay.Config].
	GuardsPlaying func() bool

	// Candidates are the public addresses of the media port; see [ParseCandidate]. Default: the
	// address that the client used, and those of this host.
	Candidates []string
	Bound      netip.Addr // listen address of the media port; zero: all
	Port       uint16     // media port, UDP and TCP

	// Profiles tells the dialect of an origin. Default: that of SRS.
	Profiles kind.Profiles
	// Adviser names the setting that an origin lacks. Optional.
	Adviser *advice.Adviser
	// Credentials returns those of an origin's API. A token also ends sessions there. Default: none.
	Credentials func(lb.Origin) kind.Credentials
	// PathsOf returns the paths that are configured for an origin. Default: those of its dialect.
	PathsOf     func(lb.Origin) Paths
	Group       *group.Group // default: this peer is alone
	Predecessor group.Sender // see [relay.Config]

	AnswerTimeout time.Duration // for an origin's answer; default 15 s
	BodyTimeout   time.Duration // for a client to send its offer; default 10 s
	Log           *slog.Logger  // default: none

	// SourceTimeout is the least time that a player waits for its origin, which may first start a source. Optional.
	SourceTimeout time.Duration

	// Redirect returns the URL to which a new viewer is sent, or "" to serve it here. Optional.
	Redirect func(*http.Request, lb.Stream) string
	// Site is where other peers send viewers to this one. Optional.
	Site lb.EdgeSite

	// Edge serves viewers from one upstream session. Default: each has a session at the origin.
	Edge          *Edge
	UpstreamQuery string // see [edge.PullConfig]
	// Monitor lists the edge's pulls. Optional.
	Monitor *edge.Monitor

	Uplink *uplink.Dialer // does TLS to origins; optional

	TerminatesWHIP bool // publish to the origin by a session of this peer, so that an encoder can change origins
	StrictCORS     bool // allow only the sites that an origin allows
	HidesClients   bool // keep the address of a client from the origin
}

// Server is the signalling handler together with its media relay.
type Server struct {
	*relay.Relay

	config     Config
	transport  *uplink.Transport
	candidates *candidates
	origins    fingerprint.Index
	policies   *policyCache
	refusals   *ratelimit.RefusalLog
	identity   func() (*secure.Identity, error) // made at its first use

	pulls *edge.Pulls[*source] // nil unless this is an edge
}

// NewServer returns a server. The caller must call Run.
func NewServer(config Config) *Server {
	if config.Log == nil {
		config.Log = slog.New(slog.DiscardHandler)
	}
	if config.PathsOf == nil {
		config.PathsOf = func(lb.Origin) Paths { return Paths{} }
	}
	if config.Credentials == nil {
		config.Credentials = func(lb.Origin) kind.Credentials { return "" }
	}
	config.AnswerTimeout = max(cmp.Or(config.AnswerTimeout, 15*time.Second), config.SourceTimeout)
	config.BodyTimeout = cmp.Or(config.BodyTimeout, 10*time.Second)
	s := &Server{
		config: config, transport: newTransport(config.Uplink),
		candidates: newCandidates(config.Candidates, config.Port),
		policies:   newPolicyCache(),
		refusals:   ratelimit.NewRefusalLog(config.Log, "webrtc"),
		identity:   sync.OnceValues(secure.NewIdentity),
	}
	s.Relay = relay.New(relay.Config{
		Opener: config.Opener, Finder: config.Finder, Key: s.routeKey, Group: config.Group, Predecessor: config.Predecessor,
		Keys: config.Keys, Recheck: config.Recheck, GuardsPlaying: config.GuardsPlaying, Ended: s.endAtOrigin, Log: config.Log,
	})
	if config.Edge != nil {
		s.pulls = s.newPulls()
	}
	return s
}

// Run works until ctx ends, and then ends all sessions.
func (s *Server) Run(ctx context.Context) error {
	defer s.transport.CloseIdleConnections()
	if s.pulls != nil {
		var pulling sync.WaitGroup
		pulling.Go(func() { _ = s.pulls.Run(ctx) }) // never fails
		defer pulling.Wait()
	}
	return s.Relay.Run(ctx)
}

func (s *Server) routeKey() relay.Key { return relay.Key(s.config.Secret()) }

// ServeHTTP handles a signalling request.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.setCORS(w.Header(), r)
	if r.Method == http.MethodOptions {
		serveOptions(w, r)
		return
	}
	err := hop.Check(r.Header.Get(hop.Header), s.config.NodeID)
	if err == nil {
		err = s.serve(w, r)
	}
	if err == nil {
		return
	}

	// A body timeout cancels the context too, although the client is still there.
	isCanceled := r.Context().Err() != nil
	if !isCanceled || errors.Is(err, errBody) {
		s.refusals.Log(s.config.Trusted.ClientOf(r), err)
	}
	if isCanceled { // net/http would cancel each further request of the connection too
		w.Header().Set("Connection", "close")
	}

	proxy.RefusalOf(err).Write(w)
}

func (s *Server) serve(w http.ResponseWriter, r *http.Request) error {
	if r.URL.Query().Get(hintParameter) != "" {
		return s.serveResource(w, r)
	}

	base := s.baseOfLocation(r)
	stays := hop.TakeLocated(r)
	c, ok := callOf(identify.RawPath(r.URL), r.URL.RawQuery)
	c.base = base

	switch {
	case !ok:
		return errNoResource
	case r.Method != http.MethodPost:
		w.Header().Set("Allow", "POST, OPTIONS")
		return errMethod
	case !stays && s.redirect(w, r, c):
		return nil
	default:
		return s.serveOffer(w, r, c)
	}
}

// readBody reads a request body within the size and time limits.
func (s *Server) readBody(w http.ResponseWriter, r *http.Request) ([]byte, error) {
	if r.ContentLength == 0 { // only the end of a body would clear the deadline
		return nil, nil
	}
	if r.ContentLength > maxBody {
		w.Header().Set("Connection", "close") // and do not read it
		return nil, errTooLong
	}
	_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(s.config.BodyTimeout))
	body, err := io.ReadAll(io.LimitReader(r.Body, maxBody+1))
	if err != nil {
		w.Header().Set("Connection", "close")
		return nil, fmt.Errorf("%w: %w", errBody, err)
	}
	if len(body) > maxBody {
		w.Header().Set("Connection", "close")
		return nil, errTooLong
	}
	return body, nil
}

func writeBody(w http.ResponseWriter, status int, body []byte) {
	w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	w.WriteHeader(status)
	_, _ = w.Write(body)
}
