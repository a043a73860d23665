package control

import (
	"context"
	"fmt"
	"strings"

	"srsx/lb"
	"srsx/proxy/channel/assign"
)

// isPaused reports whether a channel must wait because peers have died under it. A new process also waits until
// the leader has counted the end of the last one. The caller holds r.mu.
func (r *runs) isPaused(s *snapshot, name lb.Stream) bool {
	a := s.assignments[name]
	awaitsLeader := len(a.Deaths.List) > 0 && a.Process != r.reports.started.UnixNano() && !r.inherited.has(name)

	return a.Deaths.Paused || awaitsLeader
}

func whyPaused(name lb.Stream, d assign.Deaths) string {
	var names []string
	for _, death := range d.List {
		names = append(names, death.Name)
	}

	return fmt.Sprintf("it pauses for %s, or longer while peers are missing, because %s died in turn while they had it; to end that: srsx channel switch %s auto",
		d.Pause(), strings.Join(names, ", "), name.Short())
}

// endPause forgets the deaths of a paused channel.
func (c *Controller) endPause(ctx context.Context, name lb.Stream) error {
	a := c.catalog.now().assignments[name]
	if !a.Deaths.Paused {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	defer c.catalog.refresh()

	a.Deaths = assign.Deaths{}
	return c.config.Store.WriteItems(ctx, lb.ItemWrite{Table: AssignmentTable, Key: name.String(), Value: string(encode(a.Assignment)), Revision: a.revision})
}
