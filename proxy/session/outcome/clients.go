package outcome

import (
	"cmp"
	"fmt"
	"slices"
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
type Clients struct {
	Served int `json:"served"` // now

	// In the last [Memory].
	Refused int `json:"refused"`
	Cut     int `json:"cut"`
	Waiting int `json:"waiting"`

	// Bad means that an encoder was failed, or one client for each 100 that are served. The shipped alert has
	// the same rule.
	Bad bool `json:"bad"`

	// The most frequent reason. These are empty if no client was failed.
	Reason Reason `json:"reason,omitempty"`
	Text   string `json:"text,omitempty"` // for people, with an example
	Do     string `json:"do,omitempty"`   // the next step
}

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

	why, do := most.Reason.explain()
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
