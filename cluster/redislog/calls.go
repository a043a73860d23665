package redislog

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"srsx/cluster/internal/async"
	"srsx/fsm"
)

// Peers call each other over pub/sub: each subscribes to its own channel.

// message is a request or a reply.
type message struct {
	Kind kind   `json:"kind"`
	From string `json:"from"` // id of a peer
	Call uint64 `json:"call"` // matches a reply to its request
	// Applied is the caller's log index, so that the reply can reflect its writes.
	Applied uint64 `json:"applied,omitempty"`
	Body    []byte `json:"body"`
}

type kind string

const (
	kindAsk     kind = "ask"     // to the leader
	kindPoll    kind = "witness" // to all peers; a non-empty body means yes
	kindMedia   kind = "media"   // to the media servers of a peer
	kindAnswer  kind = "answer"
	kindRefusal kind = "refusal" // a reply whose body is an error text
)

var (
	errNoLeader = errors.New("no peer leads yet")
	errNoPeer   = errors.New("peer has ended")
	errMinority = errors.New("no majority of the peers agrees")
)

func (n *Node) call(ctx context.Context, to string, kind kind, question []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	id := rand.Uint64()
	answer := make(chan message, 1)
	n.pending.Store(id, answer)
	defer n.pending.Delete(id)
	m := message{Kind: kind, From: n.config.ID, Call: id, Body: question}
	n.View(func(s *fsm.State) { m.Applied = s.Index() })
	subscribers, err := n.send(ctx, to, m)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnreachable, err)
	}
	if subscribers == 0 {
		return nil, errNoPeer
	}
	select {
	case m := <-answer:
		if m.Kind == kindRefusal {
			return nil, errors.New(string(m.Body))
		}
		return m.Body, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// publishScript publishes on the node that owns our keys, where the peers subscribe. In Redis
// Cluster a plain PUBLISH goes to any node and counts only that node's subscribers.
const publishScript = `return redis.call('PUBLISH', KEYS[1], ARGV[1])`

// send returns the number of subscribers reached: 0 or 1.
func (n *Node) send(ctx context.Context, to string, m message) (int64, error) {
	b, err := json.Marshal(m)
	if err != nil {
		return 0, err
	}
	return redis.NewScript(publishScript).Run(ctx, clientOf(n.Log), []string{n.keys.peer + to}, b).Int64()
}

// Ask sends a request to the leader's [Handler].
func (n *Node) Ask(ctx context.Context, question []byte) ([]byte, error) {
	leader := n.presence.Load().leader
	switch leader {
	case "":
		return nil, errNoLeader
	case n.config.ID:
		return n.config.Handler.AnswerAsLeader(ctx, leader, question)
	}
	answer, err := n.call(ctx, leader, kindAsk, question)
	if errors.Is(err, errNoPeer) {
		async.TrySend(n.deadLeader, leader) // take over now
	}
	return answer, err
}

// Majority returns nil once [Handler.AnswerAsVoter] has returned true on a majority of the peers.
func (n *Node) Majority(ctx context.Context, question []byte) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	peers := n.Peers()
	votes := 0
	for _, yes := range async.FanOut(peers, func(p Peer) (string, bool) {
		if p.ID == n.config.ID {
			return p.ID, n.config.Handler.AnswerAsVoter(ctx, p.ID, question)
		}
		answer, _ := n.call(ctx, p.ID, kindPoll, question) // a failure counts as no
		return p.ID, len(answer) > 0
	}) {
		if yes {
			votes++
		}
		if votes > len(peers)/2 {
			return nil
		}
	}
	return errMinority
}

// AskPeer sends a question to [Config.Media] of another peer.
func (n *Node) AskPeer(ctx context.Context, id string, question []byte) ([]byte, error) {
	return n.call(ctx, id, kindMedia, question)
}

// subscribe waits for the subscription or a timeout. The client resubscribes on reconnect.
func subscribe(ctx context.Context, n *Node) *redis.PubSub {
	subscription := clientOf(n.Log).Subscribe(ctx, n.keys.peer+n.config.ID, n.keys.news)
	_, err := subscription.ReceiveTimeout(ctx, dialTimeout)
	n.denials.note(err)
	return subscription
}

// listen dispatches requests, replies and append notifications until ctx ends. In Redis Cluster our
// keys can move while the old node stays up, so the subscription must follow them.
func listen(ctx context.Context, n *Node, subscription *redis.PubSub) {
	defer func() { _ = subscription.Close() }()
	var answering sync.WaitGroup
	defer answering.Wait()
	messages := subscription.Channel()
	resubscribe := func() {
		next := subscribe(ctx, n)
		_ = subscription.Close()
		subscription = next
		messages = next.Channel()
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.unsubscribed:
			resubscribe()
		case received, open := <-messages:
			var m message
			switch {
			case !open: // see reconnect
				resubscribe()
			case received.Payload == arrival:
				async.TrySend(n.arrived, struct{}{})
			case received.Channel == n.keys.news:
				async.TrySend(n.grown, struct{}{})
			case json.Unmarshal([]byte(received.Payload), &m) != nil: // any Redis client can publish here
			case m.Kind == kindAnswer || m.Kind == kindRefusal:
				if caller, ok := n.pending.LoadAndDelete(m.Call); ok {
					caller.(chan message) <- m //nolint:errcheck // stored by call
				}
			default:
				answering.Go(func() { n.answer(ctx, m) })
			}
		}
	}
}

// catchUp waits only briefly for an index, because Redis may have lost that entry.
func (n *Node) catchUp(ctx context.Context, index uint64) {
	const limit = 500 * time.Millisecond
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	_ = n.Await(ctx, index) // on timeout, answer from the current state
}

func (n *Node) answer(ctx context.Context, m message) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	reply := message{Kind: kindAnswer, From: n.config.ID, Call: m.Call}
	var err error
	switch m.Kind {
	case kindAsk:
		n.catchUp(ctx, m.Applied)
		reply.Body, err = n.config.Handler.AnswerAsLeader(ctx, m.From, m.Body)
	case kindPoll:
		if n.config.Handler.AnswerAsVoter(ctx, m.From, m.Body) {
			reply.Body = []byte("yes")
		}
	case kindMedia:
		reply.Body, err = n.config.Media(m.Body)
	default:
		err = fmt.Errorf("question of kind %q is not known", m.Kind)
	}
	if err != nil {
		reply.Kind = kindRefusal
		reply.Body = []byte(err.Error())
	}
	_, _ = n.send(ctx, m.From, reply) // the caller retries
}
