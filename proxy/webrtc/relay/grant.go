package relay

import (
	"encoding/hex"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/permits"
	"srsx/proxy/origin/fingerprint"
)

// Media outlives the peer that has admitted it, and then the ufrag is all that is left. It has no room for a
// grant. But a stream key names its stream, so the start of the key's ID takes the place of the stream's hash.
// A preview has the inverse of that hash, and the start of its token's digest.

// RouteOf returns the route of an admitted client.
func RouteOf(origin fingerprint.Short, stream lb.Stream, publish bool, grant proxy.Grant) Route {
	route := Route{Origin: origin, Stream: HashStream(stream), Publish: publish}

	if id, _ := hex.DecodeString(grant.KeyID); len(id) >= len(route.Stream) {
		route.Stream = StreamHash(id)
	} else if digest, _ := hex.DecodeString(grant.Token); len(digest) > 0 {
		route.Stream = route.Stream.inverse()
		route.token = string(digest)
	}

	return route
}

func (h StreamHash) inverse() StreamHash { return StreamHash{^h[0], ^h[1], ^h[2], ^h[3]} }

// grantOf returns the grant of a route's stream key or preview, or zero. That of a revoked key has no stream.
func (r *Relay) grantOf(t Ticket, route Route) proxy.Grant {
	if key, found := r.config.Keys.ByPrefix(hex.EncodeToString(route.Stream[:]), route.Publish); found {
		return proxy.Grant{By: proxy.ByStreamKey, Stream: key.Stream, KeyID: key.ID, Until: key.Expires}
	}

	if stream := r.streams.find(streamKey{t.Origin, route.Stream.inverse()}); !stream.IsZero() {
		return proxy.Grant{By: proxy.ByPreview, Stream: stream, Token: tokenOf(t.Ufrag)}
	}

	return proxy.Grant{}
}

// grant adds what the ticket's JSON form omits.
func (t *Ticket) grant() proxy.Grant {
	grant := t.Grant
	grant.Stream = t.Stream
	return grant
}

// permit is for a client that has shown the ticket's password. It got that from a peer that admitted it.
func (t *Ticket) permit() *proxy.Permit { return permits.Resumed(t.grant(), t.Publish) }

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
