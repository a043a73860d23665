package peers

import (
	"cmp"
	"context"
	"slices"

	"srsx/lb/group"
	"srsx/proxy/admin/doctor"
	"srsx/proxy/origin/registration"
)

const callProblems = group.Call[group.Nothing, Problems](group.Problems)

// Problems is what only single peers know.
type Problems struct {
	Refused  []registration.Refusal `json:"refused,omitempty"`
	Findings []doctor.Finding       `json:"findings,omitempty"`
	// ForOthers has what the peer's own doctor says in more detail.
	ForOthers []doctor.Finding `json:"for_others,omitempty"`
}

// Problems collects the problems of all peers that answer: a heartbeat goes to one of them, and only
// the leader polls origins.
func (g *Group) Problems(ctx context.Context) Problems {
	replies, _ := collect(ctx, callProblems, g.peers.All(), group.Nothing{})

	all := Problems{Refused: []registration.Refusal{}}
	for _, r := range replies {
		all.Refused = append(all.Refused, r.Answer.Refused...)
		all.Findings = append(all.Findings, r.Answer.Findings...)
		if r.Peer != g.peers.Self().Name {
			all.Findings = append(all.Findings, r.Answer.ForOthers...)
		}
	}
	slices.SortFunc(all.Refused, func(a, b registration.Refusal) int { return cmp.Compare(a.String(), b.String()) })

	return all
}
