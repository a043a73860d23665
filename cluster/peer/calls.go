package peer

import (
	"context"
	"errors"
	"fmt"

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
