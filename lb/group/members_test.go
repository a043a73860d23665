package group_test

import (
	"strings"
	"testing"
	"time"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/test/kit/grouptest"
)

func TestOnlyAMissingMemberIsAMissingHolder(t *testing.T) {
	for _, c := range []struct {
		third   group.State
		holders string
		want    bool
	}{
		{group.Failed, "live third", true},
		{group.Absent, "third", true},
		{group.Failed, "incomplete", true},
		{group.Failed, "live", false},
		{group.Left, "third", false},
		{group.Left, "incomplete", false},
	} {
		backend := grouptest.Backend("self", map[string]grouptest.Peer{"live": grouptest.Silent})
		backend.Known = func() []group.Member {
			return append(backend.Live(), group.Member{ID: "self", Name: "self", State: group.Alive}, group.Member{Name: "third", State: c.third})
		}
		backend.Holders = func(time.Duration, ...lb.Stream) ([]string, bool) {
			if c.holders == "incomplete" {
				return nil, false
			}

			return strings.Fields(c.holders), true
		}

		g := group.New("self", "self")
		g.Connect(backend)

		if got := g.MissesHolder(lb.Stream{}); got != c.want {
			t.Errorf("the third peer is %s, and the holders are %s: MissesHolder = %t", c.third, c.holders, got)
		}
	}
}
