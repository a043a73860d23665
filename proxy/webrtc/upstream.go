package webrtc

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/identify"
	"srsx/proxy/gate/permits"
	"srsx/proxy/inet"
	"srsx/proxy/origin/fingerprint"
	"srsx/proxy/origin/kind"
	"srsx/proxy/tracing"
	"srsx/proxy/transport/cors"
	"srsx/proxy/transport/hop"
	"srsx/proxy/transport/uplink"
	"srsx/proxy/webrtc/relay"
)

const (
	maxHeader = 64 << 10  // bytes of an origin's response header
	maxBody   = 256 << 10 // bytes; a typical offer has 10 KB
)

// plainMedia matches the parameters with which SRS turns SRTP off, whichever separator it takes for "=".
var plainMedia = regexp.MustCompile(`\b(encrypt|dtls)\W+false`)

func newTransport(dialer *uplink.Dialer) *uplink.Transport {
	return uplink.NewTransport(dialer.Dial, &http.Transport{
		MaxResponseHeaderBytes: maxHeader,
		MaxIdleConnsPerHost:    64,
		IdleConnTimeout:        30 * time.Second,
		DisableCompression:     true,
	})
}

// response is an origin's fully read response.
type response struct {
	request *http.Request
	status  int
	header  http.Header
	body    []byte
}

func (resp *response) ok() bool { return resp.status >= 200 && resp.status < 300 }

// forward sends a client's request to an origin, with another target and body.
func (s *Server) forward(ctx context.Context, permit *proxy.Permit, r *http.Request, o lb.Origin, path, query string, body []byte) (*response, error) {
	if len(o.Endpoints.API) == 0 {
		return nil, proxy.ErrNotServed
	}
	if lb.IsEncrypted(o) && (plainMedia.MatchString(query) || plainMedia.MatchString(identify.Unescape(query))) {
		return nil, uplink.ErrPlainWebRTC
	}

	ctx, cancel := context.WithTimeout(ctx, s.config.AnswerTimeout)
	defer cancel()
	out, err := http.NewRequestWithContext(ctx, r.Method, "/", bytes.NewReader(body))
	if err != nil {
		return nil, fmt.Errorf("build origin request: %w", err)
	}
	plain, err := url.PathUnescape(path)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", proxy.ErrStreamName, err)
	}
	// Build the URL directly: parsing it again would change the query.
	out.URL = &url.URL{Scheme: "http", Host: o.Endpoints.API[0], Path: plain, RawPath: path, RawQuery: query}
	out.Host = r.Host
	out.Header = r.Header.Clone()
	inet.DropHopByHop(out.Header)
	s.config.Keys.RemoveFromHeader(out.Header) // PATCH and DELETE repeat the token (RFC 9725 section 4.7)
	out.Header.Del("Content-Length")
	out.Header.Del("Expect")
	s.config.Trusted.SetForwarded(out.Header, r)
	if s.config.HidesClients || r.RemoteAddr == "" {
		inet.HideClient(out.Header)
	}
	if out.Header.Get("User-Agent") == "" {
		out.Header.Set("User-Agent", "") // suppress net/http's default
	}
	out.Header.Set("Accept-Encoding", "identity")
	out.Header.Set(hop.Header, hop.AddPass(hop.Append(r.Header.Get(hop.Header), s.config.NodeID), hop.PassOf(ctx)))
	return s.exchange(permit, out)
}

func (s *Server) exchange(permit *proxy.Permit, out *http.Request) (*response, error) {
	permit.Require()

	resp, err := s.transport.RoundTrip(out)
	if errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) { // SRS has no other way to refuse WHIP and WHEP
		return nil, fmt.Errorf("%w: %w", errHungUp, proxy.ErrRefused)
	}
	if err != nil {
		return nil, originError(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxBody+1))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errAnswer, originError(err))
	}
	if len(body) > maxBody || resp.StatusCode < 200 || resp.StatusCode > 599 {
		return nil, fmt.Errorf("%w: status %d, %d bytes", errAnswer, resp.StatusCode, len(body))
	}
	if proxy.IsShutdownPage(resp.StatusCode, body) {
		return nil, proxy.ErrUpstreamStops
	}
	return &response{request: out, status: resp.StatusCode, header: resp.Header, body: body}, nil
}

// endpoint is the path and query of a request to an origin.
type endpoint struct{ path, query string }

// targetFunc returns where an origin takes an offer.
type targetFunc func(lb.Origin, kind.Dialect) endpoint

// sendOffer forwards a request to the session's origin, and fails over if the dial fails.
func (s *Server) sendOffer(r *http.Request, session proxy.Session, body []byte, target targetFunc) (*response, error) {
	const tries = 3
	ctx, cancel := context.WithCancel(tracing.WithSession(r.Context(), session))
	defer cancel()
	ctx = hop.WithPass(ctx, hop.PassOf(session.Context())) //nolint:contextcheck // only the session has it
	defer context.AfterFunc(session.Context(), cancel)()   //nolint:contextcheck // either context ends the wait for a hung origin
	for try := 1; ; try++ {
		origin := session.Origin()
		dialect := s.dialectOf(ctx, origin)
		resp, err := s.forwardOffer(ctx, session.Permit(), r, origin, dialect, target(origin, dialect), body)
		if cause := context.Cause(session.Context()); err != nil && cause != nil { //nolint:contextcheck // the session has its own context
			return nil, cause
		}
		isUnreachable := isDialError(err) || errors.Is(err, proxy.ErrUpstreamStops)
		if !isUnreachable || try == tries || r.Context().Err() != nil {
			return resp, err
		}
		err = session.Unreachable(r.Context(), origin, err)
		if err != nil {
			return nil, err
		}
	}
}

func isDialError(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "dial"
}

// originError turns a transport error into a refusal. A dial error stays as it is, for failover.
func originError(err error) error {
	if isDialError(err) {
		return err
	}
	if netErr, ok := errors.AsType[net.Error](err); ok && netErr.Timeout() {
		return errTimeout
	}
	return fmt.Errorf("%w: %w", errAnswer, err)
}

// resource returns the path and query of the Location header, or "" if it is not at the origin.
func (resp *response) resource() string {
	location := resp.header.Get("Location")
	u, err := resp.request.URL.Parse(location)
	at := resp.request.URL.Host
	ownHosts := []string{at, uplink.Address(at), uplink.Authority(at), resp.request.Host}
	if err != nil || location == "" || !slices.Contains(ownHosts, u.Host) {
		return ""
	}
	return targetText(u.EscapedPath(), u.RawQuery)
}

// refusal describes a response that is not ok.
func (resp *response) refusal() proxy.Refusal {
	refusal := proxy.Refusal{Status: resp.status, Reason: "the origin refused: " + http.StatusText(resp.status)}
	if resp.status < http.StatusBadRequest {
		refusal.Status = http.StatusBadGateway // a redirect would bypass the proxy
	}
	return refusal
}

// write sends the response to the client without revealing the origin. The caller sets Location.
func (resp *response) write(w http.ResponseWriter) {
	at := resp.request.URL.Host
	reveals := func(text string) bool {
		return inet.RevealsAddress(text, uplink.Address(at)) || inet.RevealsAddress(text, uplink.Authority(at))
	}

	if policy := policyOf(resp.header); policy.site != "" {
		policy.apply(w.Header())
	}
	if !resp.ok() && (resp.status < http.StatusBadRequest || reveals(string(resp.body))) {
		resp.refusal().Write(w)
		return
	}
	inet.DropHopByHop(resp.header)
	for _, name := range []string{"Server", "Via", "X-Powered-By", "Alt-Svc", "Location", "Content-Location", cors.AllowOrigin, cors.AllowCredentials} {
		resp.header.Del(name)
	}
	for name, values := range resp.header {
		switch {
		case name != "Link" && slices.ContainsFunc(values, reveals): // Link may name a TURN server on the origin's host
		case name == cors.ExposeHeaders, name == "Vary":
			w.Header().Set(name, strings.Join(append(w.Header()[name], values...), ", "))
		default:
			w.Header()[name] = values
		}
	}
	writeBody(w, resp.status, resp.body)
}

// endAtOrigin deletes the resource of a session that this peer ended. It is best effort.
func (s *Server) endAtOrigin(t relay.Ticket) {
	o, known := s.config.Finder.Origin(t.Origin)
	if !known || o.State == lb.Down || t.Resource == "" || len(o.Endpoints.API) == 0 || fingerprint.Of(o.ID, o.Incarnation) != t.Incarnation {
		return
	}
	authorization := ""
	if token := s.config.Credentials(o.Origin).Token(); token != "" { // SRS 8 has one token for its API and for WebRTC
		authorization = "Bearer " + token
	}
	s.deleteResource(resourceAt(o.Origin, t.Resource), authorization, t.Stream)
}

// resourceAt returns the API's endpoint, followed by a target that starts with a slash.
func resourceAt(o lb.Origin, target string) string { return o.Endpoints.API[0] + target }

func (s *Server) deleteResource(at, authorization string, stream lb.Stream) {
	if isTranslated(at) {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), s.config.AnswerTimeout)
	defer cancel()

	api, target, _ := strings.Cut(at, "/")
	out, err := uplink.NewRequest(ctx, http.MethodDelete, api, "/"+target, http.NoBody)
	if err == nil {
		if authorization != "" {
			out.Header.Set("Authorization", authorization)
		}
		_, err = s.exchange(permits.Probe(), out)
	}
	if err != nil {
		s.config.Log.InfoContext(ctx, "deleting session at origin failed", "stream", stream, "err", err)
	}
}
