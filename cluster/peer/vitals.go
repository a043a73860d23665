package peer

import (
	"context"
	"encoding/json"
	"sync"

	"srsx/cluster/membership/gossip"
	"srsx/cluster/transport/port"
)

// Vitals are the statistics that a peer reports on request.
type Vitals struct {
	Streams  int    // streams that its sessions use
	Sessions int    // local media sessions
	Insecure bool   // it has logged security warnings
	Serves   string `json:",omitempty"` // its -role
}

// Member is one peer as this one sees it.
type Member struct {
	gossip.Member

	Vitals // zero when it did not answer
}

// Members returns all peers, this one included, ordered by name.
func (p *Peer) Members(ctx context.Context) []Member {
	ctx, cancel := context.WithTimeout(ctx, vitalsTimeout)
	defer cancel()
	known := p.Known()
	members := make([]Member, len(known))
	var asking sync.WaitGroup
	for i, m := range known {
		members[i].Member = m
		switch {
		case m.ID == p.id:
			members[i].Vitals = p.config.Vitals()
		case m.State == gossip.Alive:
			asking.Go(func() {
				answer, err := p.calls.Call(ctx, port.Target{ID: m.ID}, kindVitals, nil)
				if err == nil {
					_ = json.Unmarshal(answer, &members[i].Vitals) // best effort across versions
				}
			})
		}
	}
	asking.Wait()
	return members
}

func (p *Peer) answerVitals(context.Context, port.Peer, []byte) ([]byte, error) {
	return json.Marshal(p.config.Vitals())
}
