package checkup

import (
	"context"
	"maps"
	"slices"
	"time"

	"srsx/cluster/release"
	"srsx/lb/group"
	"srsx/proxy/admin/doctor"
)

// tooOld returns the errors of [release.Check] by name, for the fleet's peers and for the edges with a token.
func (c *Checker) tooOld(ctx context.Context) map[string]error {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()

	old := make(map[string]error)
	if c.Backend.Fleet != nil {
		old = c.Backend.Fleet.TooOld()
	}

	for e := range c.Hub.Edges(ctx) {
		err := release.Check(release.Announcement{Name: e.Name, Version: e.Version})
		if err != nil && e.State == group.Alive {
			old[e.Name] = err
		}
	}

	return old
}

func releaseFindings(tooOld map[string]error) (findings []doctor.Finding) {
	for _, name := range slices.Sorted(maps.Keys(tooOld)) {
		findings = append(findings, doctor.Finding{
			Check: "members", Level: doctor.Bad, What: tooOld[name].Error(),
			Do: "stop " + name + " now: while it runs, it may admit clients that the others refuse",
		})
	}

	return findings
}
