package node

import (
	"context"
	"fmt"
	"slices"
)

// poller asks the voters a question with the answer yes or no, and answers for this peer.
type poller struct{ *core }

// Majority asks all voters, which answer with Config.Poll, and returns nil as soon as a majority
// says yes. Otherwise it returns ErrNoMajority. ctx should have a deadline.
func (p *poller) Majority(ctx context.Context, question []byte) error {
	return majority(ctx, p.raft, func(ctx context.Context, id string) bool {
		if id == p.self {
			return p.answer(ctx, id, question)
		}
		return askYes(ctx, p.rpc, id, kindPoll, question)
	})
}

// answer needs no consensus, so a fenced or halted peer answers too.
func (p *poller) answer(ctx context.Context, from string, question []byte) bool {
	return p.config.Poll != nil && p.config.Poll(ctx, from, question)
}

func (p *poller) handlePoll(ctx context.Context, from string, question []byte) ([]byte, error) {
	return yesOrNo(p.answer(ctx, from, question)), nil
}

func votersOf(r Consensus) []Server {
	return slices.DeleteFunc(serversOf(r), func(s Server) bool { return !s.Voter })
}

// majority asks all voters in parallel and returns as soon as the result is certain.
func majority(ctx context.Context, r Consensus, ask func(ctx context.Context, id string) bool) error {
	voters := votersOf(r)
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
func askYes(ctx context.Context, rpc RPC, id string, kind byte, request []byte) bool {
	reply, err := rpc.Call(ctx, id, kind, request)
	return err == nil && len(reply) == 1 && reply[0] == 1
}

// yesOrNo is the reply that askYes reads.
func yesOrNo(yes bool) []byte { //nolint:revive // the answer itself, not a mode
	if yes {
		return []byte{1}
	}
	return []byte{0}
}
