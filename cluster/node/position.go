package node

import (
	"context"
	"fmt"

	"srsx/fsm/wire"
)

// Position is a peer's replication progress.
type Position struct {
	Term    uint64
	Last    uint64 // index of its last log entry
	Applied uint64
	// Healthy means that it is neither fenced nor halted.
	Healthy bool
}

// Position asks a peer for its progress.
func (c *core) Position(ctx context.Context, id string) (Position, error) {
	if id == c.self {
		return c.ownPosition(), nil
	}
	reply, err := c.rpc.Call(ctx, id, kindPosition, nil)
	if err != nil {
		return Position{}, fmt.Errorf("ask %s for its position: %w", id, err)
	}
	d := &wire.Reader{Rest: reply}
	p := Position{Term: d.Uint(), Last: d.Uint(), Applied: d.Uint(), Healthy: d.Byte() == 1}
	if d.End() != nil {
		return Position{}, malformed("position", id)
	}
	return p, nil
}

func (c *core) ownPosition() Position {
	applied, halted := c.machine.position()
	healthy := halted == nil && !c.fenced.Load()
	return Position{Term: c.raft.CurrentTerm(), Last: c.raft.LastIndex(), Applied: applied, Healthy: healthy}
}

func (c *core) handlePosition(context.Context, string, []byte) ([]byte, error) {
	p := c.ownPosition()
	return append(wire.AppendUints(nil, p.Term, p.Last, p.Applied), yesOrNo(p.Healthy)...), nil
}
