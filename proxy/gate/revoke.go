package gate

import (
	"context"
	"time"

	"srsx/lb/jobs"
	"srsx/proxy/gate/access"
	"srsx/proxy/session/sessions"
)

// revokeInterval is the least time between two looks at all sessions, while keys are created in bulk.
const revokeInterval = 100 * time.Millisecond

// revokeJob ends the sessions whose grants no longer hold, or do not pass a new lock. It also looks regularly,
// because another peer's tokens change unseen.
func (g *Gate) revokeJob() jobs.Job {
	return jobs.Job{
		Name: "sessions.revoke", AtStart: true, Watch: g.rules.Keys().Changed, Pause: revokeInterval,
		Next: func() time.Duration { return access.TokenInterval },
		Do:   jobs.Func(g.endRevoked),
	}
}

func (g *Gate) endRevoked(context.Context) {
	all := g.table.All()
	g.applyLocks(all...) //nolint:contextcheck // it waits a second at most

	for _, e := range all {
		g.endIfRevoked(e) //nolint:contextcheck // it waits a second at most
	}
}

// endIfRevoked must also follow each addition to the table, because the key may have been revoked
// since the admission.
func (g *Gate) endIfRevoked(e *sessions.Entry) {
	err := g.rules.Recheck(e.Grant(), e.Request.Publish)
	if err != nil {
		g.table.End(e.ID, err)
	}
}
