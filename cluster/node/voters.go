package node

import (
	"context"
	"fmt"
	"slices"
)

// Majority asks all voters, which answer with Config.Witness, and returns nil as soon as a majority
// says yes. Otherwise it returns ErrNoMajority. ctx should have a deadline.
func (n *Node) Majority(ctx context.Context, question []byte) error {
	return n.majority(ctx, func(ctx context.Context, id string) bool {
		if id == n.config.ID {
			return n.witness(ctx, id, question)
		}
		return n.askYes(ctx, id, kindWitness, question)
	})
}

// witness needs no consensus, so a fenced or halted peer answers too.
func (n *Node) witness(ctx context.Context, from string, question []byte) bool {
	return n.config.Witness != nil && n.config.Witness(ctx, from, question)
}

func (n *Node) handleWitness(ctx context.Context, from string, question []byte) ([]byte, error) {
	return yesOrNo(n.witness(ctx, from, question)), nil
}

func (n *Node) voters() []Server {
	return slices.DeleteFunc(n.Servers(), func(s Server) bool { return !s.Voter })
}

// majority asks all voters in parallel and returns as soon as the result is certain.
func (n *Node) majority(ctx context.Context, ask func(ctx context.Context, id string) bool) error {
	voters := n.voters()
	needed := len(voters)/2 + 1
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers := make(chan bool, len(voters))
	for _, voter := range voters {
		go func() { answers <- ask(ctx, voter.ID) }()
	}
	yes := 0
	for asked := range voters {
		if yes+len(voters)-asked < needed {
			break
		}
		select {
		case a := <-answers:
			if a {
				yes++
			}
		case <-ctx.Done():
			return fmt.Errorf("%w: %d of %d answered: %w", ErrNoMajority, yes, len(voters), context.Cause(ctx))
		}
		if yes == needed {
			return nil
		}
	}
	return fmt.Errorf("%w: %d of %d do", ErrNoMajority, yes, len(voters))
}

// askYes reports whether a peer answers yes.
func (n *Node) askYes(ctx context.Context, id string, kind byte, request []byte) bool {
	reply, err := n.config.RPC.Call(ctx, id, kind, request)
	return err == nil && len(reply) == 1 && reply[0] == 1
}

// yesOrNo is the reply that askYes reads.
func yesOrNo(yes bool) []byte { //nolint:revive // the answer itself, not a mode
	if yes {
		return []byte{1}
	}
	return []byte{0}
}
