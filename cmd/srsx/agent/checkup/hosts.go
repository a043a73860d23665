package checkup

import (
	"strings"

	"srsx/proxy/admin/doctor"
)

// foundingFindings warns of a file that is not safe to use again on a new host.
func (c *Checker) foundingFindings() []doctor.Finding {
	if c.Backend.Raft == nil {
		return nil
	}

	seeds := c.Backend.Raft.MissingSeeds()
	if len(seeds) == 0 {
		return nil
	}

	return []doctor.Finding{doctor.Warning("founding",
		"bootstrap-expect is 1, so a new host with these settings can found a second cluster, without any keys",
		`add this line to its file, and restart it: join: ["`+strings.Join(seeds, `", "`)+`"]`).WithCode(doctor.Setup)}
}
