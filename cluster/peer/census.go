package peer

import (
	"cmp"
	"fmt"
	"slices"

	"srsx/cluster/membership/gossip"
)

// census counts the voters.
type census struct {
	total      int
	missing    []string // sorted names of those that have failed or cannot write
	diskFailed bool     // at one of them at least
}

func (c census) hasMajority() bool { return c.total-len(c.missing) > c.total/2 }

func (c census) String() string {
	return fmt.Sprintf("%d of %d voters", c.total-len(c.missing), c.total)
}

func (r *roster) census() (c census) {
	for _, s := range r.node.Servers() {
		if !s.Voter {
			continue
		}
		c.total++
		if m, _ := r.gossip.Member(s.ID); m.State != gossip.Alive || m.DiskFailed {
			c.missing = append(c.missing, cmp.Or(m.Name, s.Addr))
			c.diskFailed = c.diskFailed || m.DiskFailed
		}
	}
	slices.Sort(c.missing)
	return c
}
