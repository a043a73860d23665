package simulation

import (
	"srsx/lb"
	"srsx/proxy/session/sessions"
)

// meters returns the instruments of a run. The feeders have no sessions at the router, so it adds them with
// enough viewers to be worth a move.
func (r *run) meters() lb.Meters {
	const viewers = 10
	clients := sessions.NewUsageMeter(r.router.Table)
	return lb.Meters{Ejected: r.router.Ejected, Usage: func() []lb.StreamUsage {
		usage := clients.Read()
		for i := range feeders {
			stream := streamNamed(streams + i)
			if _, isFed := r.fed.Load(stream); isFed {
				usage = append(usage, lb.StreamUsage{Stream: stream, Published: true, Players: viewers})
			}
		}
		return usage
	}}
}
