package quorum

import (
	"math/rand/v2"

	"github.com/hashicorp/raft"
)

// standbys is the number of live replicas whose health the leader measures. Only they can be
// promoted. Four let one voter become five.
const standbys = 4

// worthPolling returns the servers whose health can decide a step: the voters, the standbys, and
// those that gossip has lost, which may still answer. A standby stays one while it is healthy.
// Random replicas take the free places, so that unhealthy ones cannot keep them.
func worthPolling(s Situation) (polled raft.Configuration) {
	p := newPlanner(s)
	free := standbys
	var others []raft.Server
	for _, server := range s.Config.Servers {
		switch {
		case server.Suffrage == raft.Voter || !p.peers[server.ID].Alive:
			polled.Servers = append(polled.Servers, server)
		case !p.eligible(server.ID):
		case free > 0 && s.Health[server.ID].Healthy:
			polled.Servers = append(polled.Servers, server)
			free--
		default:
			others = append(others, server)
		}
	}
	for _, i := range rand.Perm(len(others))[:min(free, len(others))] {
		polled.Servers = append(polled.Servers, others[i])
	}
	return polled
}
