package cluster

import "context"

// watchDisk fences this peer off while its disk hangs, or refuses what raft cannot do
// without. Raft's main loop is stuck in a write then, but heartbeats do not need it: a
// leader would stay leader and agree to nothing, for as long as that lasts. So the
// others are made to miss it. Views, status and all that needs no consensus go on.
func (n *Node) watchDisk(ctx context.Context) {
	hangs, refuses := false, false
	for {
		select {
		case hangs = <-n.config.Stalled:
		case refuses = <-n.stable.refuses:
		case <-ctx.Done():
			return
		}
		n.fence(ctx, hangs || refuses)
	}
}

func (n *Node) fence(ctx context.Context, shut bool) { //nolint:revive // the state itself, not a mode
	if n.fenced.Swap(shut) == shut {
		return
	}
	n.leaders.refresh(0)
	if n.config.Fence != nil {
		n.config.Fence(shut)
	}
	if !shut {
		n.log.WarnContext(ctx, "the disk of the log works again; this peer is back")
		return
	}
	n.queue.refuse(ErrFenced)
	n.log.ErrorContext(ctx, "the disk of the log takes no writes; this peer takes no part in consensus until it works again")
}
