package cluster

import "context"

// watchDisk fences this peer while its disk hangs or refuses to store a term or vote. Raft's main
// loop is then blocked, but its heartbeats continue, so a leader would stay in office and commit
// nothing. Local reads continue while the peer is fenced.
func (n *Node) watchDisk(ctx context.Context) {
	hangs, refuses := false, false
	for {
		select {
		case hangs = <-n.config.Stalled:
		case refuses = <-n.stable.failing:
		case <-ctx.Done():
			return
		}
		n.fence(ctx, hangs || refuses)
	}
}

func (n *Node) fence(ctx context.Context, fenced bool) { //nolint:revive // the state itself, not a mode
	if n.fenced.Swap(fenced) == fenced {
		return
	}
	n.leaders.refresh(0)
	if n.config.Fence != nil {
		n.config.Fence(fenced)
	}
	if !fenced {
		n.log.WarnContext(ctx, "the disk of the log works again; this peer is back")
		return
	}
	n.queue.refuse(ErrFenced)
	n.log.ErrorContext(ctx, "the disk of the log takes no writes; this peer takes no part in consensus until it works again")
}
