package checkup

import (
	"slices"
	"strings"

	"srsx/proxy/admin/client"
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

// redisHostFindings warns if the loss of one peer's host would stop new streams at the others.
func (c *Checker) redisHostFindings() []doctor.Finding {
	if c.Backend.Redis == nil || c.Settings.ServeAlone {
		return nil
	}

	members := c.Backend.Members()
	for _, m := range members {
		hasRedis := c.Settings.RedisServer.IsOnlyAt(m.Addr) || c.Settings.RedisServer.IsOnlyAt(m.Name)
		if hasRedis && slices.ContainsFunc(members, func(other client.Member) bool { return other.Addr != m.Addr }) {
			return []doctor.Finding{doctor.Warning("Redis", "it runs on the host of "+m.Name+", whose failure stops new streams at all peers",
				"set serve-alone: true on all peers, or use Redis with Sentinel")}
		}
	}

	return nil
}
