package routing

import (
	"context"
	"time"

	"srsx/proxy/session/access"
	"srsx/proxy/session/sessions"
)

// revokeInterval is the least time between two looks at all sessions, while keys are created in bulk.
const revokeInterval = 100 * time.Millisecond

// endRevoked ends the sessions whose grants no longer hold, until ctx ends. It also looks
// regularly, because another peer's tokens change unseen.
func (r *Router) endRevoked(ctx context.Context) {
	keys := r.config.Access.Keys()
	for ctx.Err() == nil {
		changed := keys.Changed()
		for _, e := range r.All() {
			r.endIfRevoked(e) //nolint:contextcheck // it waits a second at most
		}
		sleep(ctx, revokeInterval)
		select {
		case <-changed:
		case <-time.After(access.TokenInterval):
		case <-ctx.Done():
		}
	}
}

// endIfRevoked must also follow each addition to the table, because the key may have been revoked
// since the admission.
func (r *Router) endIfRevoked(e *sessions.Entry) {
	err := r.config.Access.Recheck(e.Grant, e.Request.Publish)
	if err != nil {
		r.End(e.ID, err)
	}
}
