package agent

import (
	"context"
	"iter"
	"time"

	"srsx/lb"
)

const (
	// maxBroadcast is the largest group in which a question about a stream goes to all peers.
	maxBroadcast = 16
	// sessionMemory covers the peers whose session has ended, or has yet to follow a move.
	sessionMemory = time.Minute
)

// asker sends questions to the media servers of the other peers.
type asker struct {
	group interface {
		AskEach(ctx context.Context, request []byte) iter.Seq2[string, []byte]
		AskSome(ctx context.Context, ids []string, request []byte) iter.Seq2[string, []byte]
		AskOne(ctx context.Context, id string, request []byte) []byte
		size() int
	}
	topic   topic
	holders func(within time.Duration, streams ...lb.Stream) (peers []string, complete bool)
	// memory is how long a peer may still have an answer after it has held a stream.
	memory time.Duration
}

func (a *agent) asker(t topic, memory time.Duration) asker {
	return asker{a.group, t, a.group.holders, memory}
}

// each yields the answers by peer name; nil: the call failed. In a large group, a question about
// streams goes only to their holders. Otherwise the calls would grow with streams times peers.
func (a asker) each(ctx context.Context, question []byte, about ...lb.Stream) iter.Seq2[string, []byte] {
	if len(about) > 0 && a.group.size() > maxBroadcast {
		if peers, complete := a.holders(a.memory, about...); complete {
			return a.group.AskSome(ctx, peers, a.topic.seal(question))
		}
	}
	return a.all(ctx, question)
}

// all is each for a question that every peer must get.
func (a asker) all(ctx context.Context, question []byte) iter.Seq2[string, []byte] {
	return a.group.AskEach(ctx, a.topic.seal(question))
}

// one returns the answer of the peer with a node ID; nil: the call failed.
func (a asker) one(ctx context.Context, id string, question []byte) []byte {
	return a.group.AskOne(ctx, id, a.topic.seal(question))
}

// first returns the first answer of each that is not empty, or nil.
func (a asker) first(ctx context.Context, question []byte, about ...lb.Stream) []byte {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for _, answer := range a.each(ctx, question, about...) {
		if len(answer) > 0 {
			return answer
		}
	}
	return nil
}
