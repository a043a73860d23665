package relay

import (
	"context"
	"time"

	"srsx/lb/group"
)

// WebRTC cannot tell a client why its session has ended. A publisher that reconnects by itself must not undo a
// kick, so it can ask any peer.

const callKick = group.Call[string, group.Nothing](group.KickWebRTC) // by session ID

// WasKicked reports whether an operator has ended a publisher's session in the last ten minutes.
func (r *Relay) WasKicked(id string) bool {
	r.mu.RLock()
	defer r.mu.RUnlock()

	_, isKnown := r.kicked[id]

	return isKnown
}

// announceKick does not wait for peers.
func (r *Relay) announceKick(id string) {
	r.noteKick(id)

	r.spawn(func() {
		ctx, cancel := context.WithTimeout(r.ctx, peerTimeout)
		defer cancel()

		callKick.Tell(ctx, r.config.Group.Others(), id)
	})
}

func (r *Relay) noteKick(id string) group.Nothing {
	r.mu.Lock()
	defer r.mu.Unlock()

	if len(r.kicked) < maxEnded {
		r.kicked[id] = time.Now().Add(endedTTL)
	}

	return group.Nothing{}
}
