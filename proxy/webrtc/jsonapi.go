package webrtc

import (
	"encoding/json"
	"fmt"
	"strings"

	"srsx/proxy"
	"srsx/proxy/webrtc/sdp"
)

// envelope is a message of SRS's JSON API. Unknown fields are preserved.
type envelope map[string]json.RawMessage

// parseEnvelope parses a client's request.
func parseEnvelope(body []byte) (envelope, error) {
	var e envelope
	if json.Unmarshal(body, &e) != nil {
		return nil, errJSON
	}
	for name := range e {
		if strings.ContainsRune(name, 0) { // SRS truncates the name, and may find a second streamurl
			return nil, errJSON
		}
	}
	return e, nil
}

// text returns "" if the field is missing or not a string.
func (e envelope) text(name string) (text string) {
	_ = json.Unmarshal(e[name], &text)
	return text
}

func (e envelope) set(name, text string) { e[name], _ = json.Marshal(text) }

// withSDP sets the sdp field and encodes the message.
func (e envelope) withSDP(description []byte) []byte {
	e.set("sdp", string(description))
	body, _ := json.Marshal(e) // every value is valid JSON
	return body
}

// ownEnvelope returns the reply for a session that ends at this peer.
func (s *Server) ownEnvelope(id string, answer []byte) []byte {
	reply := envelope{"code": []byte("0")}
	reply.set("server", s.config.NodeID)
	reply.set("sessionid", id)

	return reply.withSDP(answer)
}

// acceptJSON hands a session to the relay and rewrites the answer. This API has no resource URL.
func (s *Server) acceptJSON(o *offer, session proxy.Session, resp *response) error {
	var reply envelope
	if json.Unmarshal(resp.body, &reply) != nil {
		return errAnswer
	}
	answer := []byte(reply.text("sdp"))
	credentials, ok := sdp.CredentialsOf(answer)
	if !ok { // a refusal, which the client gets unchanged
		session.End(fmt.Errorf("origin answers code %s: %w", reply["code"], proxy.ErrRefused))
		return nil
	}
	resp.body = reply.withSDP(sdp.WithCandidates(answer, o.candidates))
	return s.Expect(o.ticketAt(session.Origin(), credentials, answer), session, nil)
}
