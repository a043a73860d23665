package peer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"

	"srsx/cluster/internal/async"
	"srsx/cluster/membership/gossip"
	"srsx/cluster/node"
	"srsx/cluster/transport/port"
	"srsx/cluster/transport/rpc"
)

// RPC kinds. The numbers must never change; those below 64 belong to node.Node.
const (
	kindVitals byte = 64
	kindRing   byte = 65
	kindRemove byte = 66
	kindMedia  byte = 67 // opaque messages between media servers
)

// nodeCalls adapts the RPC exchange for node.Node.
type nodeCalls struct{ *rpc.Exchange }

func (c nodeCalls) Call(ctx context.Context, to string, kind byte, request []byte) ([]byte, error) {
	reply, err := c.Exchange.Call(ctx, port.Target{ID: to}, kind, request)
	if errors.Is(err, rpc.ErrNotExecuted) {
		return nil, fmt.Errorf("%w: %w", node.ErrUnsent, err)
	}
	return reply, err
}

func (c nodeCalls) Handle(kind byte, answer func(ctx context.Context, from string, request []byte) ([]byte, error)) {
	c.Exchange.Handle(kind, func(ctx context.Context, from port.Peer, request []byte) ([]byte, error) {
		return answer(ctx, from.ID, request)
	})
}

// processes implements node.Processes with the port's liveness links.
type processes struct{ port *port.Port }

func (p processes) AwaitDeath(ctx context.Context, id string) error {
	if err := p.port.WatchProcess(ctx, port.Target{ID: id}); !errors.Is(err, port.ErrProcessDied) {
		return err
	}
	return nil
}

func (p processes) Dead(ctx context.Context, id string) bool {
	return errors.Is(p.port.Probe(ctx, port.Target{ID: id}), port.ErrProcessDied)
}

func (p *Peer) serveCalls() {
	p.calls.Handle(kindVitals, func(context.Context, port.Peer, []byte) ([]byte, error) {
		return json.Marshal(p.config.Vitals())
	})
	p.calls.Handle(kindRing, p.answerRing)
	p.calls.Handle(kindRemove, p.answerRemove)
	p.calls.Handle(kindMedia, func(_ context.Context, _ port.Peer, question []byte) ([]byte, error) {
		return p.config.Media(question), nil
	})
}

// AskEach queries the media servers of all other peers. It yields each peer's name and reply as
// it arrives; the reply is nil if the call failed.
func (p *Peer) AskEach(ctx context.Context, question []byte) iter.Seq2[string, []byte] {
	return p.ask(ctx, p.Alive(), question)
}

// AskSome is AskEach for the peers with the given ids.
func (p *Peer) AskSome(ctx context.Context, ids []string, question []byte) iter.Seq2[string, []byte] {
	var peers []gossip.Member
	for _, id := range ids {
		if m, _ := p.gossip.Member(id); m.State == gossip.Alive && id != p.id {
			peers = append(peers, m)
		}
	}
	return p.ask(ctx, peers, question)
}

func (p *Peer) ask(ctx context.Context, peers []gossip.Member, question []byte) iter.Seq2[string, []byte] {
	return async.FanOut(peers, func(m gossip.Member) (string, []byte) {
		return m.Name, p.AskOne(ctx, m.ID, question)
	})
}

// AskOne queries the media servers of one peer, which may be this one. It returns nil if the call failed.
func (p *Peer) AskOne(ctx context.Context, id string, question []byte) []byte {
	if id == p.id {
		return p.config.Media(question)
	}
	answer, err := p.calls.Call(ctx, port.Target{ID: id}, kindMedia, question)
	if err != nil {
		return nil
	}
	return answer
}

// VisitKeepers returns the ids of the live peers with this one. It returns nil while one of them lacks
// [gossip.Meta.KeepsVisits].
func (p *Peer) VisitKeepers() []string {
	ids := []string{p.id}
	for _, m := range p.Alive() {
		if !m.KeepsVisits {
			return nil
		}
		ids = append(ids, m.ID)
	}
	return ids
}
