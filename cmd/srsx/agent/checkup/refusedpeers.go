package checkup

import (
	"fmt"
	"slices"
	"strings"

	"srsx/proxy/admin/doctor"
)

// refusedPeerFindings names the hosts that want to join without the cluster key. Any host can cause that, so it is
// only a warning.
func (c *Checker) refusedPeerFindings() (findings []doctor.Finding) {
	const maxListed = 3

	if c.Backend.Raft == nil {
		return nil
	}

	refused := c.Backend.Raft.RefusedHosts()
	for _, host := range refused[:min(len(refused), maxListed)] {
		seeds := append(slices.Clone(c.Settings.RetryJoin), host.String())
		for i, seed := range seeds {
			if strings.Contains(seed, ":") {
				seeds[i] = `"` + seed + `"`
			}
		}

		do := fmt.Sprintf("if that host is yours, put `retry-join: [%s]` into the peer's file, in place of any such line; until its next start, run srsx join %s there",
			strings.Join(seeds, ", "), host)
		findings = append(findings, doctor.Warning("join", host.String()+" may not join: it has no cluster key, and is not named in -retry-join", do))
	}

	return findings
}
