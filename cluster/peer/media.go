package peer

import (
	"context"
	"iter"

	"srsx/cluster/internal/async"
	"srsx/cluster/membership/gossip"
	"srsx/cluster/transport/port"
	"srsx/cluster/transport/rpc"
)

// mediaCalls carries the messages between the media servers of the peers.
type mediaCalls struct {
	self    string
	handler func(question []byte) []byte
	gossip  *gossip.Gossip
	calls   *rpc.Exchange
}

// askSome implements [Peer.AskSome].
func (c *mediaCalls) askSome(ctx context.Context, ids []string, question []byte) iter.Seq2[string, []byte] {
	var peers []gossip.Member
	for _, id := range ids {
		if m, _ := c.gossip.Member(id); m.State == gossip.Alive && id != c.self {
			peers = append(peers, m)
		}
	}
	return c.ask(ctx, peers, question)
}

func (c *mediaCalls) ask(ctx context.Context, peers []gossip.Member, question []byte) iter.Seq2[string, []byte] {
	return async.FanOut(peers, func(m gossip.Member) (string, []byte) {
		return m.Name, c.askOne(ctx, m.ID, question)
	})
}

// askOne implements [Peer.AskOne].
func (c *mediaCalls) askOne(ctx context.Context, id string, question []byte) []byte {
	if id == c.self {
		return c.handler(question)
	}
	answer, err := c.calls.Call(ctx, port.Target{ID: id}, kindMedia, question)
	if err != nil {
		return nil
	}
	return answer
}

func (c *mediaCalls) answer(_ context.Context, _ port.Peer, question []byte) ([]byte, error) {
	return c.handler(question), nil
}
