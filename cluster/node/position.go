package node

import (
	"context"
	"fmt"
)

// Position is a peer's replication progress.
type Position struct {
	Term    uint64
	Last    uint64 // index of its last log entry
	Applied uint64
	// Healthy means that it is neither fenced nor halted.
	Healthy bool
}

// positions asks peers for their progress, and reports that of this peer.
type positions struct {
	self string

	raft      Consensus
	rpc       RPC
	machine   *machine
	available *availability
}

// of implements [Node.Position].
func (ps *positions) of(ctx context.Context, id string) (Position, error) {
	if id == ps.self {
		return ps.own(), nil
	}
	reply, err := ps.rpc.Call(ctx, id, kindPosition, nil)
	if err != nil {
		return Position{}, fmt.Errorf("ask %s for its position: %w", id, err)
	}
	d := &decoder{rest: reply}
	p := Position{Term: d.uvarint(), Last: d.uvarint(), Applied: d.uvarint(), Healthy: d.octet() == 1}
	if d.end() != nil {
		return Position{}, malformed("position", id)
	}
	return p, nil
}

func (ps *positions) own() Position {
	applied, halted := ps.machine.position()
	healthy := halted == nil && !ps.available.fenced.Load()
	return Position{Term: ps.raft.CurrentTerm(), Last: ps.raft.LastIndex(), Applied: applied, Healthy: healthy}
}

func (ps *positions) handlePosition(context.Context, string, []byte) ([]byte, error) {
	p := ps.own()
	return append(appendUvarints(nil, p.Term, p.Last, p.Applied), yesOrNo(p.Healthy)...), nil
}
