package webrtc

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"srsx/proxy"
	"srsx/proxy/inet/urltext"
	"srsx/proxy/webrtc/relay"
	"srsx/proxy/webrtc/sdp"
)

// This file implements PATCH (RFC 9725 section 4.3) for sessions that end at a peer, and for those at SRS,
// which has none. Both are ICE-lite, so trickled candidates are acknowledged and discarded.

const fragmentType = "application/trickle-ice-sdpfrag"

var (
	errFragment     = proxy.Refusal{Status: http.StatusBadRequest, Reason: "not an SDP fragment with ICE candidates or credentials"}
	errOtherPeer    = proxy.Refusal{Status: http.StatusConflict, Reason: "session is at another peer"}
	errStaleTag     = proxy.Refusal{Status: http.StatusPreconditionFailed, Reason: "If-Match is not the ETag of the current ICE session"}
	errFragmentType = proxy.Refusal{Status: http.StatusUnsupportedMediaType, Reason: "PATCH takes " + fragmentType}
	errPatchOffer   = proxy.Refusal{Status: http.StatusUnprocessableEntity, Reason: "PATCH takes ICE candidates and credentials, not an offer"}
	errNoRestart    = proxy.Refusal{Status: http.StatusUnprocessableEntity, Reason: "this session cannot restart ICE"}
	errNoTag        = proxy.Refusal{Status: http.StatusPreconditionRequired, Reason: "PATCH needs If-Match: the ETag, or * for an ICE restart"}
)

// setOwnLocation announces a session whose PATCH the peers handle. target must have SRS's
// parameter session, from which any peer learns the client's first ufrag.
func (s *Server) setOwnLocation(h http.Header, o *offer, res resource, target string) {
	res.ownICE = true
	if eip := requestedCandidate(o.request); eip != "" {
		target += "&eip=" + url.QueryEscape(eip) // for the answer to a restart
	}
	h.Set("Location", o.base+s.location(res, target))
	h.Set("ETag", `"`+entityTag(res.id, firstUfrag(target))+`"`)
	h.Set("Accept-Patch", fragmentType)
}

// setEndpointLocation announces a session that ends at this peer.
func (s *Server) setEndpointLocation(h http.Header, o *offer, t relay.Ticket) {
	client, _ := sdp.CredentialsOf(o.sdp)
	target := "/rtc/v1/" + t.Kind + "/?session=" + t.ID + ":" + client.Ufrag + "&" + homeParameter + "=" + s.config.NodeID
	s.setOwnLocation(h, o, resource{id: t.ID, stream: t.Stream, publish: t.Publish}, target)
}

// firstUfrag returns the client's half of session=SERVER:CLIENT in a resource URL, or "".
func firstUfrag(target string) string {
	_, query, _ := strings.Cut(target, "?")
	_, client, _ := strings.Cut(urltext.SRSQuery(query)["session"], ":")
	return client
}

// entityTag identifies an ICE session. It has no quotes.
func entityTag(id, clientUfrag string) string {
	sum := sha256.Sum256([]byte(id + ":" + clientUfrag))
	return hex.EncodeToString(sum[:8])
}

// matchesAny reports If-Match: *. Many clients quote it, as the example in RFC 9725 does.
func matchesAny(r *http.Request) bool { return strings.Trim(r.Header.Get("If-Match"), `"`) == "*" }

func hasCandidates(fragment []byte) bool {
	return bytes.Contains(fragment, []byte("a=candidate:")) || bytes.Contains(fragment, []byte("a=end-of-candidates"))
}

// checkFragment returns the fragment's ufrag, which may be empty.
func checkFragment(r *http.Request, fragment []byte) (string, error) {
	if !strings.HasPrefix(strings.ToLower(cmp.Or(r.Header.Get("Content-Type"), fragmentType)), fragmentType) {
		return "", errFragmentType
	}
	credentials, _ := sdp.CredentialsOf(fragment)
	if credentials.Ufrag == "" && !hasCandidates(fragment) {
		return "", errFragment
	}
	return credentials.Ufrag, nil
}

// servePatch acknowledges candidates, or restarts ICE if the client's credentials have changed.
func (s *Server) servePatch(w http.ResponseWriter, r *http.Request, res resource, target string, fragment []byte) error {
	w.Header().Set("Accept-Patch", fragmentType)
	ufrag, err := checkFragment(r, fragment)
	if err != nil {
		return err
	}
	restarted, ended := s.ClientUfrag(r.Context(), res.id, res.home(target))
	current := cmp.Or(restarted, firstUfrag(target))
	changed := ufrag != "" && ufrag != current
	tags := strings.Join(r.Header.Values("If-Match"), ",")
	switch {
	case ended:
		return errNoResource
	case tags != "" && !matchesAny(r) && !strings.Contains(tags, entityTag(res.id, current)):
		return errStaleTag
	case changed && tags != "":
		return s.restartICE(w, r, res, firstUfrag(target), fragment)
	case tags == "" && (!hasCandidates(fragment) || (changed && res.endsAtPeer())):
		return errNoTag
	default:
		// Discarding candidates needs no precondition, and clients such as whep.js send none. At SRS
		// that holds for any credentials, since its clients do not expect a restart.
		w.WriteHeader(http.StatusNoContent)
		return nil
	}
}

// restartICE answers with new credentials (RFC 9725 section 4.3.3).
func (s *Server) restartICE(w http.ResponseWriter, r *http.Request, res resource, first string, fragment []byte) error {
	client, ok := sdp.CredentialsOf(fragment)
	if !ok {
		return errFragment
	}
	ours, err := s.candidatesFor(r.Context(), r)
	if err != nil {
		return err
	}
	own := sdp.NewCredentials()
	if !s.RestartHere(res.id, relay.Restart{Own: own, Client: client.Ufrag, FirstClient: first}) { //nolint:contextcheck // the flow outlives the request
		return errOtherPeer
	}
	answer := fmt.Appendf(nil, "a=ice-lite\r\na=ice-ufrag:%s\r\na=ice-pwd:%s\r\n%s", own.Ufrag, own.Password, sdp.FirstMedia(fragment))
	w.Header().Set("Content-Type", fragmentType)
	w.Header().Set("ETag", `"`+entityTag(res.id, client.Ufrag)+`"`)
	writeBody(w, http.StatusOK, sdp.WithCandidates(answer, ours))
	return nil
}

// serveTrickleOnly answers a PATCH for a session whose ICE credentials are not known here:
// its origin is not SRS and has no PATCH either.
func serveTrickleOnly(w http.ResponseWriter, fragment []byte) error {
	if !hasCandidates(fragment) {
		return errNoRestart
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}
