package routing

import (
	"context"
	"time"

	"srsx/lb/jobs"
	"srsx/proxy/gate/access"
	"srsx/proxy/session/sessions"
)

// revokeJob ends the sessions whose grants no longer hold, or do not pass a new lock. It also looks regularly,
// because another peer's tokens change unseen.
func (r *Router) revokeJob() jobs.Job {
	return jobs.Job{
		Name: "sessions.revoke", AtStart: true, Watch: r.config.Access.Keys().Changed, Pause: revokeInterval,
		Next: func() time.Duration { return access.TokenInterval },
		Do:   jobs.Func(r.endRevoked),
	}
}

func (r *Router) endRevoked(context.Context) {
	all := r.All()
	r.applyLocks(all...) //nolint:contextcheck // it waits a second at most

	for _, e := range all {
		r.endIfRevoked(e) //nolint:contextcheck // it waits a second at most
	}
}

// endIfRevoked must also follow each addition to the table, because the key may have been revoked
// since the admission.
func (r *Router) endIfRevoked(e *sessions.Entry) {
	err := r.config.Access.Recheck(e.Grant(), e.Request.Publish)
	if err != nil {
		r.End(e.ID, err)
	}
}
