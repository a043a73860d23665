package site

import (
	"context"
	"fmt"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/lb/locate"
	"srsx/proxy"
	"srsx/proxy/session/sessions"
)

var errDrained = fmt.Errorf("%w: the deadline of the edge's drain has passed", proxy.ErrKicked)

// Drain returns the drain of this peer. No deadline applies to one that is a proxy too: it may be the last that can serve.
func (s *Site) Drain() lb.EdgeDrain {
	if !s.Settings.Role.Pulls() {
		return lb.EdgeDrain{}
	}

	drain := s.Locator.OwnDrain()
	drain.IsOverdue = drain.IsOverdue && s.Settings.Role.IsEdge()

	return drain
}

// EnforceDeadline ends the clients of this edge while its drain is overdue. It returns when ctx ends.
func (s *Site) EnforceDeadline(ctx context.Context, table *sessions.Table) {
	endClients := func(context.Context) {
		if !s.Drain().IsOverdue {
			return
		}

		for _, e := range table.All() {
			if !e.IsPull() && e.Request.Kind != proxy.KindChannel {
				table.End(e.ID, errDrained)
			}
		}
	}

	jobs.Run(ctx, jobs.Job{Name: "edges.deadline", Every: locate.ReportInterval, Do: jobs.Func(endClients)})
}
