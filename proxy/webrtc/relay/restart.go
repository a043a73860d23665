package relay

import (
	"context"
	"encoding/json"

	"github.com/pion/stun/v4"

	"srsx/proxy/webrtc/sdp"
)

// Restart is an ICE restart that this peer performs. An origin takes no part in it: the relay
// translates the client's checks to the session's first credentials, and the responses back.
type Restart struct {
	Own         sdp.Credentials // replace those of the origin or the edge
	Client      string          // the client's new ufrag
	FirstClient string          // the ufrag of its offer
}

// RestartHere applies a restart, and reports whether this peer has the session.
func (r *Relay) RestartHere(id string, restart Restart) bool {
	r.mu.RLock()
	pending := r.pending[id]
	r.mu.RUnlock()
	if pending != nil { // a client also restarts if its first checks fail
		r.openPending(pending)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	f := r.flows[id]
	if f == nil {
		return false
	}
	f.restart.Store(&restart)
	r.addUfragLocked(f, restart.Own.Ufrag, restart.Own.Password)
	return true
}

// endedAnswer is what [Relay.describeICE] says of an ended session. Older peers read it as no restart.
const endedAnswer = `{"ended":true}`

// ClientUfrag returns the client's ufrag of a session's last [Restart], or "" if neither this peer nor
// the session's home knows of one. ended reports a session that [Relay.End] has ended.
func (r *Relay) ClientUfrag(ctx context.Context, id string, home Home) (ufrag string, ended bool) {
	answer := r.describeICE(id)
	if answer == nil {
		answer = r.ask(ctx, home, peerMessage{ICE: id})
	}
	_ = json.Unmarshal(answer, &ufrag) // no answer: no restart
	return ufrag, string(answer) == endedAnswer
}

// describeICE returns the result of ClientUfrag as JSON, or nil if this peer does not know the session.
func (r *Relay) describeICE(id string) []byte {
	r.mu.RLock()
	f := r.flows[id]
	pending := r.pending[id]
	_, ended := r.ended[id]
	r.mu.RUnlock()
	if ended {
		return []byte(endedAnswer)
	}
	if f == nil && pending == nil {
		return nil
	}
	ufrag := ""
	if f != nil && f.restart.Load() != nil {
		ufrag = f.restart.Load().Client
	}
	b, _ := json.Marshal(ufrag) // cannot fail
	return b
}

// inverted marks the transaction of a translated check, and removes the mark.
func inverted(id transactionID) transactionID {
	for i := range id {
		id[i] = ^id[i]
	}
	return id
}

// checkForOrigin returns a verified check b as the origin can read it.
func (f *flow) checkForOrigin(m *stunMessage, ufrag, b []byte) []byte {
	restart := f.restart.Load()
	if restart == nil || string(ufrag) != restart.Own.Ufrag {
		return b
	}
	t := f.currentTicket()
	check, err := stun.Build(stun.NewTransactionIDSetter(inverted(m.TransactionID)), stun.BindingRequest,
		stun.NewUsername(t.ID+":"+restart.FirstClient), stun.NewShortTermIntegrity(t.Password), stun.Fingerprint)
	if err != nil {
		return b
	}
	return check.Raw
}

// answerTranslated answers the client's check if m is the origin's response to its translation.
func (f *flow) answerTranslated(m *stunMessage) {
	restart := f.restart.Load()
	if restart == nil || m.Type != stun.BindingSuccess {
		return
	}
	m.TransactionID = inverted(m.TransactionID)
	if p := f.takeTransaction(m.TransactionID); p != nil {
		if response, err := m.response(p.way.Remote, stun.NewShortTermIntegrity(restart.Own.Password)); err == nil {
			p.send(response.Raw, nil)
		}
	}
}
