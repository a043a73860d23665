package group

import (
	"context"
	"errors"
	"iter"
	"slices"
	"sort"
	"time"
)

// Reply is what one of many peers has answered.
type Reply[Answer any] struct {
	Peer     string // its name
	Answer   Answer
	Err      error
	Received time.Time // by this peer's clock
}

// Gaps has the sorted names of the peers whose answer is missing.
type Gaps struct {
	Silent []string // never nil
}

// AskEach asks peers side by side. It yields this peer's reply first, and then the others as they arrive. If
// the caller stops early, the remaining calls are canceled.
func (c Call[Q, A]) AskEach(ctx context.Context, to Peers, question Q) iter.Seq[Reply[A]] {
	return func(yield func(Reply[A]) bool) {
		asking, cancel := context.WithCancel(ctx)
		defer cancel()

		g := to.group
		others := slices.DeleteFunc(slices.Clone(to.Members), func(m Member) bool { return m.ID == g.self.ID })
		replies := c.send(asking, g.Only(others...), question)

		if len(others) < len(to.Members) {
			answer, err := c.askSelf(asking, g, question)
			if !yield(Reply[A]{g.self.Name, answer, err, time.Now()}) {
				return
			}
		}

		for range others {
			if !yield(<-replies) {
				return
			}
		}
	}
}

// send encodes a question once, and returns a channel that gets one reply for each peer.
func (c Call[Q, A]) send(ctx context.Context, to Peers, question Q) <-chan Reply[A] {
	if len(to.Members) == 0 {
		return nil
	}

	replies := make(chan Reply[A], len(to.Members))
	message, err := c.encode(question)

	for _, m := range to.Members {
		go func() {
			reply := Reply[A]{Peer: m.Name, Err: err}
			if err == nil {
				reply.Answer, reply.Err = c.exchange(ctx, to.group.senderTo(m.ID), message)
			}

			reply.Received = time.Now()
			replies <- reply
		}()
	}

	return replies
}

// Collect waits for all peers, and returns the replies that have an answer: this peer's first, and the others
// by name. A peer that answers [ErrNotMine] is no gap.
func (c Call[Q, A]) Collect(ctx context.Context, to Peers, question Q) (replies []Reply[A], gaps Gaps) {
	gaps.Silent = []string{}
	for reply := range c.AskEach(ctx, to, question) {
		switch {
		case reply.Err == nil:
			replies = append(replies, reply)
		case errors.Is(reply.Err, ErrNoAnswer):
			gaps.Silent = append(gaps.Silent, reply.Peer)
		}
	}

	others := replies
	if len(replies) > 0 && replies[0].Peer == to.group.self.Name {
		others = replies[1:]
	}

	// The generic sort would be compiled again for each type of answer.
	sort.Slice(others, func(a, b int) bool { return others[a].Peer < others[b].Peer })
	slices.Sort(gaps.Silent)

	return replies, gaps
}

// First returns the first answer. Without one, the error is [ErrNotMine] only if all peers have said so.
func (c Call[Q, A]) First(ctx context.Context, to Peers, question Q) (answer A, err error) {
	err = ErrNotMine
	for reply := range c.AskEach(ctx, to, question) {
		if reply.Err == nil {
			return reply.Answer, nil
		}

		if !errors.Is(reply.Err, ErrNotMine) {
			err = reply.Err
		}
	}

	return answer, err
}

// Tell sends news to peers and waits for them. A peer that it does not reach misses the news.
func (c Call[Q, A]) Tell(ctx context.Context, to Peers, news Q) { c.Collect(ctx, to, news) }
