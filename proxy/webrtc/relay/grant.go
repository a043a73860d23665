package relay

import (
	"encoding/hex"

	"srsx/lb"
	"srsx/proxy"
)

// Media outlives the peer that has admitted it, and then the ufrag is all that is left. It has no room for a
// grant. But a stream key names its stream, so the start of the key's ID takes the place of the stream's hash.
// Earlier releases find no stream by it, and ask their peers.

// HashGrant returns what a [Route] holds of an admitted client's stream.
func HashGrant(stream lb.Stream, grant proxy.Grant) StreamHash {
	id, _ := hex.DecodeString(grant.KeyID) // empty without a key
	if len(id) < len(StreamHash{}) {
		return HashStream(stream)
	}
	return StreamHash(id)
}

// grantOf returns the grant of a route's stream key, or zero. That of a revoked key has no stream.
func (r *Relay) grantOf(route Route) proxy.Grant {
	key, found := r.config.Keys.ByPrefix(hex.EncodeToString(route.Stream[:]), route.Publish)
	if !found {
		return proxy.Grant{}
	}
	return proxy.Grant{By: proxy.ByStreamKey, Stream: key.Stream, KeyID: key.ID, Until: key.Expires}
}

// grant adds what the ticket's JSON form omits.
func (t *Ticket) grant() proxy.Grant {
	grant := t.Grant
	grant.Stream = t.Stream
	if grant.By == "" && grant.KeyID != "" {
		grant.By = proxy.ByStreamKey
	}
	return grant
}

// completeGrant asks for the grant of a session that an ICE restart has brought to this peer.
func (f *flow) completeGrant() {
	t := f.currentTicket()
	if t.grant().By != "" || t.ID == t.Ufrag {
		return
	}

	first, ok := f.relay.lookup(f.relay.ctx, t.ID, Home{Stream: t.Stream})
	if !ok {
		return
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	f.ticket.Grant = first.Grant
}

// endIfRevoked does for a flow without a session what the router does for sessions.
func (f *flow) endIfRevoked() {
	r := f.relay
	if r.config.Recheck == nil {
		return
	}

	t := f.currentTicket()
	err := r.config.Recheck(t.grant(), t.Publish)
	if err == nil {
		return
	}

	r.config.Log.Info("WebRTC media ended", "kind", t.Kind, "origin", t.Origin, "key_id", t.KeyID, "reason", err)
	f.revoke()
	r.End(t.ID, Home{})
	r.spawn(func() { r.config.Ended(t) })
}
