package routing

import (
	"context"
	"slices"
	"time"

	"srsx/proxy"
	"srsx/proxy/session/sessions"
)

// revokeInterval is the least time between two looks at all sessions, while keys are created in bulk.
const revokeInterval = 100 * time.Millisecond

// endRevoked ends the sessions of each stream key that is revoked, until ctx ends.
func (r *Router) endRevoked(ctx context.Context) {
	keys := r.config.Access.Keys()
	for ctx.Err() == nil {
		changed := keys.Changed()
		for _, e := range r.All() {
			r.endIfRevoked(e)
		}
		sleep(ctx, revokeInterval)
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// endIfRevoked must also follow each addition to the table, because the key may have been revoked
// since the admission.
func (r *Router) endIfRevoked(e *sessions.Entry) {
	if slices.ContainsFunc(e.KeyIDs, r.config.Access.Keys().IsRevoked) {
		r.End(e.ID, proxy.ErrRevoked)
	}
}
