package relay

import (
	"time"

	"github.com/pion/stun/v4"
)

// revokedTTL is the time after which a client's consent expires by itself (RFC 7675 section 5.1).
const revokedTTL = 30 * time.Second

// revocation is the ICE password of a session that this peer has ended.
type revocation struct {
	password stun.MessageIntegrity
	until    time.Time
}

// revoke makes the relay refuse the flow's further checks. The relay has no DTLS keys and a dead
// origin sends no alert, so this is the only way to tell the client.
func (f *flow) revoke() {
	r := f.relay
	r.mu.Lock()
	defer r.mu.Unlock()
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, c := range f.ufrags {
		if len(r.revoked) < maxEnded {
			r.revoked[c.ufrag] = revocation{c.password, time.Now().Add(revokedTTL)}
		}
	}
}

// refuseRevoked answers an authentic check of a revoked session with 403 (RFC 7675 section 5.2).
// The answer is smaller than the check. A client over TCP has seen its connection close.
func (r *Relay) refuseRevoked(from source, ufrag []byte, m *stunMessage) bool {
	r.mu.RLock()
	password := r.revoked[string(ufrag)].password
	r.mu.RUnlock()
	if from.socket == nil || !m.signedWith(password) {
		return false
	}
	r.drops.count(dropEnded)
	forbidden := stun.ErrorCodeAttribute{Code: stun.CodeForbidden}
	if response, err := stun.Build(&m.Message, stun.BindingError, forbidden, password, stun.Fingerprint); err == nil {
		(&path{source: from}).send(response.Raw, nil)
	}
	return true
}
