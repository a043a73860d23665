package webrtc

import (
	"bytes"
	"fmt"
	"net/http"
	"strings"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/identify"
	"srsx/proxy/webrtc/relay"
	"srsx/proxy/webrtc/sdp"
)

// serveResource handles PATCH and DELETE for a session that any peer signalled.
func (s *Server) serveResource(w http.ResponseWriter, r *http.Request) error {
	if r.Method != http.MethodPatch && r.Method != http.MethodDelete {
		w.Header().Set("Allow", "PATCH, DELETE, OPTIONS")
		return errMethod
	}
	now := time.Now()
	target, hint := splitHint(r.URL)
	res, ok := s.config.Secret().verify(hint, target, now)
	if !ok {
		return errNoResource
	}
	body, err := s.readBody(w, r)
	if err != nil {
		return err
	}
	if res.origin == (proxy.Fingerprint{}) {
		return s.serveViewerResource(w, r, res, body)
	}
	origin, known := s.origins.Find(res.origin, s.config.Finder, now)
	if !known {
		s.End(res.id) // its origin is gone
		return errNoResource
	}
	path, query, _ := strings.Cut(target, "?")
	// SRS has no PATCH. It would answer an offer here with a new player that we never admitted.
	if r.Method == http.MethodPatch && identify.SRSQuery(query)["action"] != "" && bytes.Contains(body, []byte("rtpmap")) {
		return errPatchOffer
	}
	resp, err := s.forward(r.Context(), r, origin, path, query, sdp.WithoutAddresses(body))
	switch {
	case isDialError(err):
		return proxy.ErrUnreachable
	case err != nil:
		return err
	case r.Method == http.MethodDelete && (resp.ok() || resp.status == http.StatusNotFound || resp.status == http.StatusGone):
		s.End(res.id)
	case resp.ok():
		if resp.body, err = s.acceptPatch(r, resp.body, res, origin); err != nil {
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
	t.ID, t.Stream, t.Client = res.id, res.stream, s.config.Trusted.ClientOf(r)
	t.Resource, _ = splitHint(r.URL)
	s.Restart(t)
	return sdp.WithCandidates(fragment, ours), nil
}

// serveViewerResource ends or restarts a session that terminates at an edge.
func (s *Server) serveViewerResource(w http.ResponseWriter, r *http.Request, res resource, body []byte) error {
	if r.Method == http.MethodDelete {
		s.End(res.id)
		w.WriteHeader(http.StatusOK)
		return nil
	}
	if _, restarts := sdp.CredentialsOf(body); !restarts {
		w.WriteHeader(http.StatusNoContent) // ICE-lite needs no candidates
		return nil
	}
	ours, err := s.candidatesFor(r.Context(), r)
	if err != nil {
		return err
	}
	own := sdp.NewCredentials()
	if !s.RestartLocal(res.id, own.Ufrag, own.Password) {
		return errOtherPeer
	}
	fragment := fmt.Appendf(nil, "a=ice-lite\r\na=ice-ufrag:%s\r\na=ice-pwd:%s\r\n%s", own.Ufrag, own.Password, sdp.FirstMedia(body))
	fragment = sdp.WithCandidates(fragment, ours)
	w.Header().Set("Content-Type", "application/trickle-ice-sdpfrag")
	writeBody(w, http.StatusOK, fragment)
	return nil
}
