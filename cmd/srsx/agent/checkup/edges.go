package checkup

import (
	"fmt"
	"slices"

	"srsx/cmd/srsx/config"
	"srsx/lb"
	"srsx/proxy/admin/doctor"
)

const edgesCheck = "edges"

// edgeFindings names the edges that get no viewers, and the settings that cannot have their effect. They are
// warnings, because viewers go elsewhere.
func edgeFindings(edges []lb.EdgeLoad, c *config.Config) (findings []doctor.Finding) {
	warn := func(what, do string) { findings = append(findings, doctor.Warning(edgesCheck, what, do)) }

	up := 0
	for _, e := range edges {
		switch e.State {
		case lb.EdgeUp:
			up++
		case lb.EdgeFull:
			warn(describeFull(e))
		case lb.EdgeSilent:
			warn(e.Name+" sends no reports, so it gets no viewers", "check its host and its log; it leaves this list after 10 minutes, or when you drain or remove it")
		case lb.EdgeNotReady:
			warn(e.Name+" is not ready, so it gets no viewers: "+e.Problem, "run srsx doctor there")
		case lb.EdgeUnreached:
			warn(e.Name+": "+e.Problem, "open that address from outside; check its DNS name, firewall and certificate")
		}

		isDefined := slices.ContainsFunc(c.Regions, func(r config.Region) bool { return r.Name == e.Region })
		if e.Region != "" && !isDefined && !c.Role.IsEdge() {
			warn(fmt.Sprintf("%s is in the region %q, which this peer does not know", e.Name, e.Region), "add it to the section regions, or correct -region")
		}
	}

	if c.Redirect && !c.Role.IsEdge() && !slices.ContainsFunc(edges, func(e lb.EdgeLoad) bool { return e.Host != "" }) {
		warn("-redirect is on, but no edge has a public host, so this peer serves all viewers", "start the edges with -public-host")
	}

	if c.GeoIP == "" && slices.ContainsFunc(c.Regions, func(r config.Region) bool { return len(r.Countries) > 0 }) {
		warn("regions name countries, but this peer cannot tell a viewer's country", "set -geoip to a MaxMind file")
	}

	if len(findings) == 0 && len(edges) > 0 {
		return []doctor.Finding{{Check: edgesCheck, Level: doctor.OK, What: fmt.Sprintf("%d of %d have room", up, len(edges))}}
	}

	return findings
}

func describeFull(e lb.EdgeLoad) (what, do string) {
	const megabitsPerByte = 8e-6

	if e.MaxSessions > 0 && e.Sessions >= e.MaxSessions {
		return fmt.Sprintf("%s is full, with %d of %d sessions", e.Name, e.Sessions, e.MaxSessions),
			"add an edge, or raise limits.sessions and limits.connections there"
	}

	return fmt.Sprintf("%s is full, with %.1f of %.0f Mbit/s", e.Name, float64(e.Bandwidth)*megabitsPerByte, float64(e.MaxBandwidth)*megabitsPerByte),
		"add an edge, or raise -edge-max-mbps there"
}
