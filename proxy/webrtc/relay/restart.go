package relay

import (
	"context"
	"encoding/json"

	"github.com/pion/stun/v4"

	"srsx/lb/group"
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

// iceState is the result of [Relay.ClientUfrag]. It travels as the ufrag alone, or as endedAnswer.
type iceState struct {
	ufrag string
	ended bool
}

const endedAnswer = `{"ended":true}`

func (s iceState) MarshalJSON() ([]byte, error) {
	if s.ended {
		return []byte(endedAnswer), nil
	}

	return json.Marshal(s.ufrag)
}

func (s *iceState) UnmarshalJSON(text []byte) error {
	s.ended = string(text) == endedAnswer
	if s.ended {
		return nil
	}

	return json.Unmarshal(text, &s.ufrag)
}

// ClientUfrag returns the client's ufrag of a session's last [Restart], or "" if neither this peer nor
// the session's home knows of one. ended reports a session that [Relay.End] has ended.
func (r *Relay) ClientUfrag(ctx context.Context, id string, home Home) (ufrag string, ended bool) {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()

	state, err := r.describeICE(ctx, id)
	if err != nil {
		state, _ = callClientUfrag.First(ctx, r.peersAt(home), id) // no answer: no restart
	}

	return state.ufrag, state.ended
}

func (r *Relay) describeICE(_ context.Context, id string) (iceState, error) {
	r.mu.RLock()
	f := r.flows[id]
	pending := r.pending[id]
	_, ended := r.ended[id]
	r.mu.RUnlock()

	switch {
	case ended:
		return iceState{ended: true}, nil
	case f == nil && pending == nil:
		return iceState{}, group.ErrNotMine
	case f != nil && f.restart.Load() != nil:
		return iceState{ufrag: f.restart.Load().Client}, nil
	default:
		return iceState{}, nil
	}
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
