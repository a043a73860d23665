package webrtc

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"srsx/lb"
	"srsx/proxy/identify"
	"srsx/proxy/webrtc/sdp"
)

// envelope is a message of SRS's JSON API. Fields that are not looked at pass as
// they are.
type envelope map[string]json.RawMessage

func (e envelope) text(name string) string {
	var text string
	_ = json.Unmarshal(e[name], &text) // what is no text is as if it were not there
	return text
}

func (e envelope) set(name, text string) {
	b, err := json.Marshal(text)
	if err == nil { // text always marshals
		e[name] = b
	}
}

// serveLegacy is SRS's older API: offer and answer in JSON, no resource to end.
func (s *Server) serveLegacy(w http.ResponseWriter, r *http.Request, c call) error {
	asked, target, err := s.readLegacy(w, r)
	if err != nil {
		return err
	}
	ours, err := s.candidatesFor(r.Context(), r)
	if err != nil {
		return err
	}
	if s.pulls != nil && !c.publish {
		return s.playLegacy(w, r, c, target, asked, ours)
	}
	// A proxy passes the body on as the client wrote it.
	if asked.text("clientip") == "" || identify.IsForwarded(r) || !s.config.Trusted.Contains(identify.PeerOf(r).Addr()) {
		asked.set("clientip", s.config.Trusted.ClientOf(r).Addr().String())
	}
	asked.set("sdp", string(sdp.WithoutAddresses([]byte(asked.text("sdp")))))
	session, err := s.open(r, c, target)
	if err != nil {
		return err
	}
	a, origin, err := s.askOf(r, session, func(lb.Origin) (path, query string, body []byte, err error) {
		body, err = json.Marshal(asked)
		return r.URL.EscapedPath(), without(r.URL.RawQuery, "ice-ufrag", "ice-pwd", hintParameter), body, err
	})
	if err != nil {
		session.End(err)
		return err
	}
	if !a.ok() {
		session.End(fmt.Errorf("origin answers %d", a.status))
		passError(w, a)
		return nil
	}
	var said envelope
	if json.Unmarshal(a.body, &said) != nil {
		session.End(errAnswer)
		return errAnswer
	}
	answer := []byte(said.text("sdp"))
	credentials, ok := sdp.CredentialsOf(answer)
	if !ok { // a refusal, whose code is in the envelope
		session.End(fmt.Errorf("origin answers code %s", said["code"]))
		pass(w, a, a.body)
		return nil
	}
	t := ticketOf(credentials, target.Stream, c, origin)
	t.Client = s.config.Trusted.ClientOf(r)
	said.set("sdp", string(sdp.WithCandidates(answer, ours)))
	out, err := json.Marshal(said)
	if err != nil {
		session.End(errAnswer)
		return errAnswer
	}
	if err = s.Expect(t, session); err != nil { //nolint:contextcheck // the session outlives the request
		return err
	}
	pass(w, a, out)
	return nil
}

// readLegacy reads a message that has an offer, and for which stream it is.
func (s *Server) readLegacy(w http.ResponseWriter, r *http.Request) (asked envelope, target identify.Target, err error) {
	body, err := s.readBody(w, r)
	if err != nil {
		return nil, target, err
	}
	if json.Unmarshal(body, &asked) != nil {
		return nil, target, errJSON
	}
	for name := range asked {
		if strings.ContainsRune(name, 0) { // SRS stops there, and may find a second streamurl
			return nil, target, errJSON
		}
	}
	if err = sdp.Check([]byte(asked.text("sdp"))); err != nil {
		return nil, target, err
	}
	target, err = s.targetOfURL(asked.text("streamurl"))
	return asked, target, err
}

// playLegacy serves a viewer by this peer itself.
func (s *Server) playLegacy(w http.ResponseWriter, r *http.Request, c call, target identify.Target, asked envelope, ours []sdp.Candidate) error {
	answer, id, err := s.watch(r, c, target, []byte(asked.text("sdp")), ours)
	if err != nil {
		return err
	}
	said, err := json.Marshal(map[string]any{"code": 0, "server": s.config.NodeID, "sdp": string(answer), "sessionid": id})
	if err != nil {
		return err // texts always marshal
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Content-Length", strconv.Itoa(len(said)))
	_, _ = w.Write(said)
	return nil
}
