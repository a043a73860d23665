package hook

import (
	"sync"

	"srsx/lb"
	"srsx/proxy"
)

// audience counts the admitted players of each stream, for the field "clients".
type audience struct {
	mu      sync.Mutex
	players map[lb.Stream]int // guarded by mu
}

// add counts a client in or out. Publishers are not counted, since most are at another peer.
func (a *audience) add(r proxy.Request, n int) {
	if r.Publish {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.players == nil {
		a.players = make(map[lb.Stream]int)
	}
	a.players[r.Stream] += n
	if a.players[r.Stream] <= 0 {
		delete(a.players, r.Stream)
	}
}

func (a *audience) of(s lb.Stream) int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.players[s]
}

// clientsOf returns the players of a client's stream at its peer or edge, and one more for its publisher.
func (h *Hooks) clientsOf(r *proxy.Request) int {
	clients := h.audience.of(r.Stream)
	if !r.HasSessionHere() {
		clients = r.AtEdge.Players
	}

	if h.IsPublished != nil && h.IsPublished(r.Stream) {
		clients++
	}
	return clients
}
