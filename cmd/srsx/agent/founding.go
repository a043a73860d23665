package agent

import "context"

// checkFounding returns an error if this peer has founded a second cluster, which lacks the keys of the first.
func (a *agent) checkFounding() error {
	if a.backend.Raft == nil {
		return nil
	}

	return a.backend.Raft.CheckFounding()
}

// watchFounding ends the sessions that such a peer has admitted before it knew. It returns then, or when ctx ends.
func (a *agent) watchFounding(ctx context.Context) error {
	if a.backend.Raft == nil {
		return nil
	}

	select {
	case <-ctx.Done():
	case <-a.backend.Raft.FoundedTwice():
		for _, e := range a.router.All() {
			a.router.End(e.ID, a.configs.Held())
		}
	}

	return nil
}
