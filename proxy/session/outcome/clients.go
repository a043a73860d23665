package outcome

import (
	"cmp"
	"fmt"
	"slices"

	"srsx/proxy/apiview"
)

// Outcome is what a failed client has got.
type Outcome string

// The outcomes.
const (
	Refused Outcome = "refused" // before any media
	Cut     Outcome = "cut"
	Waiting Outcome = "waiting" // connected, without media
)

// Group is the clients that one peer has failed in the same way. Its JSON keys are part of the cluster protocol.
type Group struct {
	Peer    string  `json:"-"` // set by the receiver
	Publish bool    `json:"publish,omitempty"`
	Outcome Outcome `json:"outcome"`
	Reason  Reason  `json:"reason"`
	Clients int     `json:"clients"`
	Example string  `json:"example"`
}

// Clients says how the encoders and viewers of all peers and edges fare.
type Clients = apiview.Clients

// Sum adds up the groups of all peers. The next step is never a peer's own text, since an edge is not trusted.
func Sum(served int, groups []Group) Clients {
	var encoders, failed int
	byOutcome := make(map[Outcome]int)
	byReason := make(map[Reason]int)
	for _, g := range groups {
		failed += g.Clients
		byOutcome[g.Outcome] += g.Clients
		byReason[g.Reason] += g.Clients
		if g.Publish {
			encoders += g.Clients
		}
	}

	c := Clients{Served: served, Refused: byOutcome[Refused], Cut: byOutcome[Cut], Waiting: byOutcome[Waiting]}
	if failed == 0 {
		return c
	}

	most := slices.MaxFunc(groups, func(a, b Group) int {
		return cmp.Or(byReason[a.Reason]-byReason[b.Reason], a.Clients-b.Clients, cmp.Compare(a.Example, b.Example))
	})

	why, do := explain(most.Reason)
	because := "because"
	if byReason[most.Reason] < failed {
		because = fmt.Sprintf("%d of them because", byReason[most.Reason])
	}

	c.Bad = encoders > 0 || 100*failed >= served
	c.Reason = most.Reason
	c.Text = fmt.Sprintf("%s not served, %s %s; for example at %s, %s", nameClients(encoders, failed-encoders), because, why, most.Peer, most.Example)
	c.Do = do

	return c
}

func nameClients(encoders, viewers int) string {
	switch {
	case viewers == 0:
		return counted(encoders, "encoder")
	case encoders == 0:
		return counted(viewers, "viewer")
	default:
		return counted(encoders, "encoder") + " and " + counted(viewers, "viewer")
	}
}

func counted(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}

	return fmt.Sprintf("%d %ss", n, noun)
}
