package peer

import (
	"context"
	"fmt"

	"srsx/cluster/membership/gossip"
	"srsx/cluster/node"
)

// TransferLeadership hands over to a peer by name or id, or to the best one if name is empty.
func (p *Peer) TransferLeadership(ctx context.Context, name string) error {
	if name == "" {
		return p.Node.TransferLeadership(ctx, "")
	}
	other, err := p.lookUp(name)
	switch {
	case err != nil:
	case other.ID == p.Status().Leader:
		return nil
	case p.isServer(other.ID) && !p.isVoter(other.ID):
		err = fmt.Errorf("%w: it is a replica, and only a voter can lead", node.ErrNotFresh)
	case other.State == gossip.Failed && p.isServer(other.ID):
		err = fmt.Errorf("%w: it has failed", node.ErrNotFresh)
	}
	if err != nil {
		return fmt.Errorf("transfer leadership to %s: %w", name, err)
	}
	return p.Node.TransferLeadership(ctx, other.ID)
}
