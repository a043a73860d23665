package node

import (
	"cmp"
	"context"
)

// watchDisk fences this peer while its disk hangs or refuses a write that must not fail. Raft's main
// loop is then blocked, but its heartbeats continue, so a leader would stay in office and commit
// nothing. Local reads continue while the peer is fenced.
func (n *Node) watchDisk(ctx context.Context) {
	hangs := false
	refuses := false
	for {
		select {
		case hangs = <-n.config.Stalled:
		case refuses = <-n.stable.failing:
		case <-ctx.Done():
			return
		}
		n.fence(hangs || refuses)
	}
}

func (n *Node) fence(fenced bool) { //nolint:revive // the state itself, not a mode
	if n.fenced.Swap(fenced) == fenced {
		return
	}
	n.leaders.refresh(0)
	if n.config.Fence != nil {
		n.config.Fence(fenced)
	}
	if fenced {
		n.queue.refuse(ErrFenced)
	}
}

// WriteError returns why the disk refused the latest write of entries, term or vote, or nil.
func (n *Node) WriteError() error {
	if err := cmp.Or(n.stable.refusal.Load(), n.logs.refusal.Load()); err != nil {
		return *err
	}
	return nil
}
