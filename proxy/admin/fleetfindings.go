package admin

import (
	"cmp"
	"context"
	"fmt"

	"srsx/lb"
	"srsx/proxy/admin/doctor"
	"srsx/proxy/session/quality"
)

// diagnose adds to the agent's findings what other commands show in detail: failed clients, streams in trouble, and full pools.
func (s *Server) diagnose(ctx context.Context) []doctor.Finding {
	findings := s.config.Diagnose(ctx)

	health := s.Monitor().List(ctx, quality.Filter{Trouble: true})
	if clients := health.Clients; clients.Reason != "" {
		findings = append(findings, doctor.Warning("clients", clients.Text, clients.Do).WithCode(doctor.Clients))
	}

	var troubled []string
	for _, stream := range health.Streams {
		troubled = append(troubled, fmt.Sprintf("%s (%s)", stream.Display, stream.Verdict))
	}
	if len(troubled) > 0 {
		findings = append(findings, doctor.Warning("streams", "in trouble: "+firstFew(troubled), "srsx stream health -trouble").WithCode(doctor.Streams))
	}

	for _, pool := range s.config.Balancer.Pools() {
		if pool.Origins > 0 && pool.Fullness >= lb.NearlyFull {
			what := fmt.Sprintf("pool %s uses %.0f%% of its %s", pool.Name, 100*pool.Fullness, pool.Tightest)
			findings = append(findings, doctor.Warning("capacity", what, "add an origin; srsx capacity -origins shows each one"))
		}
	}
	return findings
}

// findingsForOthers tells the doctor of another peer what keeps this one from placing or reaching streams.
func (s *Server) findingsForOthers() (findings []doctor.Finding) {
	c := s.config
	there := "run srsx doctor at " + c.Node
	if err := c.Balancer.Decisive(); err != nil {
		cause, do := causeOf(err)
		findings = append(findings, doctor.Warning("peer "+c.Node, "places no new stream: "+cause, cmp.Or(do, there)))
	}

	var avoided []string
	for _, id := range c.Sessions.Ejected() {
		if o, known := c.Balancer.Origin(id); known && o.State != lb.Down {
			avoided = append(avoided, o.Name())
		}
	}
	if len(avoided) > 0 {
		findings = append(findings, doctor.Warning("peer "+c.Node, "cannot use the origin "+firstFew(avoided), there))
	}
	return findings
}
