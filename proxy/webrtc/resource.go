package webrtc

import (
	"bytes"
	"errors"
	"net/http"
	"strings"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/permits"
	"srsx/proxy/inet/urltext"
	"srsx/proxy/webrtc/relay"
	"srsx/proxy/webrtc/sdp"
)

// serveResource handles GET, PATCH and DELETE for a session that any peer signalled.
func (s *Server) serveResource(w http.ResponseWriter, r *http.Request) error {
	if r.Method != http.MethodGet && r.Method != http.MethodPatch && r.Method != http.MethodDelete {
		w.Header().Set("Allow", "GET, PATCH, DELETE, OPTIONS")
		return errMethod
	}
	target, hint := splitHint(r.URL)
	res, ok := s.config.Secret().verify(hint, target, time.Now())
	if !ok {
		return errNoResource
	}
	if r.Method == http.MethodGet {
		return s.serveState(w, res)
	}
	body, err := s.readBody(w, r)
	if err != nil {
		return err
	}
	origin, known := s.origins.Find(res.origin, s.config.Finder, time.Now())
	patches := r.Method == http.MethodPatch
	mayBeOffer := func() bool { return bytes.Contains(body, []byte("rtpmap")) && (!res.ownICE || sdp.Check(body) == nil) }
	switch {
	case !known && !res.endsAtPeer():
		s.End(res.id, res.home(target)) // its origin is gone
		return errNoResource
	case patches && isAtSRS(target) && mayBeOffer():
		return errPatchOffer // SRS would answer it with a new player that we never admitted
	case patches && res.ownICE:
		return s.servePatch(w, r, res, target, body)
	case !res.endsAtPeer() && !isTranslated(target):
		return s.forwardResource(w, r, res, origin, body)
	case patches:
		return serveTrickleOnly(w, body)
	default:
		s.End(res.id, res.home(target))
		w.WriteHeader(http.StatusOK)
		return nil
	}
}

// serveState answers without content (RFC 9725 section 4.1), unless the client should stay away.
func (s *Server) serveState(w http.ResponseWriter, res resource) error {
	w.Header().Set("Cache-Control", "no-store")
	if s.WasKicked(res.id) {
		return proxy.Refusal{Status: http.StatusGone, Reason: proxy.ErrKicked.Error()}
	}

	w.WriteHeader(http.StatusNoContent)

	return nil
}

// isAtSRS reports whether a resource URL has SRS's form.
func isAtSRS(target string) bool {
	_, query, _ := strings.Cut(target, "?")
	return urltext.SRSQuery(query)["action"] != ""
}

// lacksMethod reports whether an origin does not implement a request's method.
func lacksMethod(resp *response, err error) bool {
	if err != nil {
		return errors.Is(err, errHungUp)
	}
	return resp.status == http.StatusMethodNotAllowed || resp.status == http.StatusNotImplemented
}

func (s *Server) forwardResource(w http.ResponseWriter, r *http.Request, res resource, origin lb.Origin, body []byte) error {
	target, _ := splitHint(r.URL)
	path, query, _ := strings.Cut(target, "?")
	permit := permits.Resumed(proxy.Grant{Stream: res.stream}, res.publish) // a peer has signed the address
	resp, err := s.forward(r.Context(), permit, r, origin, path, query, sdp.WithoutAddresses(body))
	switch {
	case r.Method == http.MethodPatch && lacksMethod(resp, err):
		return serveTrickleOnly(w, body)
	case isDialError(err):
		return proxy.ErrUnreachable
	case err != nil:
		return err
	case r.Method == http.MethodDelete && (resp.ok() || resp.status == http.StatusNotFound || resp.status == http.StatusGone):
		s.End(res.id, res.home(target))
	case resp.ok():
		resp.body, err = s.acceptPatch(r, resp.body, res, origin)
		if err != nil {
			return err
		}
	}
	resp.write(w)
	return nil
}

// acceptPatch rewrites the origin's fragment and registers an ICE restart (RFC 9725 section 4.3.3).
func (s *Server) acceptPatch(r *http.Request, fragment []byte, res resource, origin lb.Origin) ([]byte, error) {
	credentials, ok := sdp.CredentialsOf(fragment)
	if !ok {
		return sdp.WithoutAddresses(fragment), nil
	}
	ours, err := s.candidatesFor(r.Context(), r)
	if err != nil {
		return nil, err
	}
	t := relay.NewTicket(credentials, origin, res.publish)
	t.ID = res.id
	t.Stream = res.stream
	t.Client = s.config.Trusted.ClientOf(r)
	t.Resource, _ = splitHint(r.URL)
	s.Restart(t)
	return sdp.WithCandidates(fragment, ours), nil
}
