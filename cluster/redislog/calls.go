package redislog

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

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
	kindWitness kind = "witness" // to all peers; a non-empty body means yes
	kindMedia   kind = "media"   // to the media servers of all peers
	kindAnswer  kind = "answer"
	kindRefusal kind = "refusal" // a reply whose body is an error text
)

// answerTimeout bounds both waiting for a reply and computing one.
const answerTimeout = 5 * time.Second

var (
	errNoLeader = errors.New("no peer leads yet")
	errNoPeer   = errors.New("peer has ended")
	errMinority = errors.New("no majority of the peers agrees")
)

// calls are the questions of this peer that wait for an answer.
type calls struct {
	mu      sync.Mutex // guards what follows
	last    uint64
	pending map[uint64]chan message
}

func (c *calls) begin() (call uint64, answer chan message) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.last++
	answer = make(chan message, 1)
	c.pending[c.last] = answer
	return c.last, answer
}

func (c *calls) end(call uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.pending, call)
}

// answered hands an answer to who waits for it, if anybody still does.
func (c *calls) answered(m message) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if answer := c.pending[m.Call]; answer != nil {
		answer <- m
		delete(c.pending, m.Call)
	}
}

func (n *Node) call(ctx context.Context, to string, kind kind, question []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	id, answer := n.calls.begin()
	defer n.calls.end(id)
	m := message{Kind: kind, From: n.config.ID, Call: id, Body: question}
	n.View(func(s *fsm.State) { m.Applied = s.Index() })
	heard, err := n.send(ctx, to, m)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrOutOfReach, err)
	}
	if heard == 0 {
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
	return redis.NewScript(publishScript).Run(ctx, n.client(), []string{n.keys.peer + to}, b).Int64()
}

// Ask sends a request to the leader's [Handler].
func (n *Node) Ask(ctx context.Context, question []byte) ([]byte, error) {
	leader := n.leader()
	switch leader {
	case "":
		return nil, errNoLeader
	case n.config.ID:
		return n.config.Balancer.Answer(ctx, leader, question)
	}
	answer, err := n.call(ctx, leader, kindAsk, question)
	if errors.Is(err, errNoPeer) {
		select {
		case n.presence.gone <- leader: // take over now
		default:
		}
	}
	return answer, err
}

// Majority returns nil once a majority of the peers has said yes to a question by
// their balancer's Witness.
func (n *Node) Majority(ctx context.Context, question []byte) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	peers := n.Peers()
	yes := 0
	for _, answer := range n.askAll(ctx, peers, func(ctx context.Context, p Peer) []byte {
		if p.ID == n.config.ID {
			return n.witness(ctx, p.ID, question)
		}
		answer, _ := n.call(ctx, p.ID, kindWitness, question) // no answer is no yes
		return answer
	}) {
		if len(answer) > 0 {
			yes++
		}
		if yes > len(peers)/2 {
			return nil
		}
	}
	return errMinority
}

func (n *Node) witness(ctx context.Context, from string, question []byte) []byte {
	if n.config.Balancer.Witness(ctx, from, question) {
		return []byte("yes")
	}
	return nil
}

// AskMedia returns the first non-empty reply of [Node.AskEach], or nil.
func (n *Node) AskMedia(ctx context.Context, question []byte) []byte {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for _, answer := range n.AskEach(ctx, question) {
		if len(answer) > 0 {
			return answer
		}
	}
	return nil
}

// AskEach puts a question to the media servers of all other peers and yields their
// names and answers as they come: nil of a peer that has none before ctx ends.
func (n *Node) AskEach(ctx context.Context, question []byte) iter.Seq2[string, []byte] {
	others := slices.DeleteFunc(n.Peers(), func(p Peer) bool { return p.ID == n.config.ID })
	return n.askAll(ctx, others, func(ctx context.Context, p Peer) []byte {
		answer, _ := n.call(ctx, p.ID, kindMedia, question) // as if it had none
		return answer
	})
}

// askAll yields the answers of peers by their names, as they come.
func (n *Node) askAll(ctx context.Context, peers []Peer, ask func(context.Context, Peer) []byte) iter.Seq2[string, []byte] {
	type answer struct {
		from string
		body []byte
	}
	return func(yield func(string, []byte) bool) {
		answers := make(chan answer, len(peers))
		for _, p := range peers {
			go func() { answers <- answer{p.Name, ask(ctx, p)} }()
		}
		for range peers {
			if a := <-answers; !yield(a.from, a.body) {
				return
			}
		}
	}
}

// subscribe waits for the subscription or a timeout. The client resubscribes on reconnect.
func (n *Node) subscribe(ctx context.Context) *redis.PubSub {
	subscription := n.client().Subscribe(ctx, n.keys.peer+n.config.ID, n.keys.news)
	_, _ = subscription.ReceiveTimeout(ctx, dialTimeout)
	return subscription
}

// listen dispatches requests, replies and append notifications until ctx ends. In Redis Cluster our
// keys can move while the old node stays up, so the subscription must follow them.
func (n *Node) listen(ctx context.Context, subscription *redis.PubSub) {
	defer func() { _ = subscription.Close() }()
	var answering sync.WaitGroup
	defer answering.Wait()
	messages := subscription.Channel()
	resubscribe := func() {
		next := n.subscribe(ctx)
		_ = subscription.Close()
		subscription, messages = next, next.Channel()
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.presence.unheard:
			resubscribe()
		case heard, open := <-messages:
			if !open { // see reconnect
				resubscribe()
				continue
			}
			if heard.Channel == n.keys.news {
				select {
				case n.grown <- struct{}{}:
				default:
				}
				continue
			}
			var m message
			if json.Unmarshal([]byte(heard.Payload), &m) != nil {
				continue // any Redis client can publish here
			}
			if m.Kind == kindAnswer || m.Kind == kindRefusal {
				n.calls.answered(m)
				continue
			}
			answering.Go(func() { n.answer(ctx, m) })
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
		reply.Body, err = n.config.Balancer.Answer(ctx, m.From, m.Body)
	case kindWitness:
		reply.Body = n.witness(ctx, m.From, m.Body)
	case kindMedia:
		reply.Body = n.config.Media(m.Body)
	default:
		err = fmt.Errorf("question of kind %q is not known", m.Kind)
	}
	if err != nil {
		reply.Kind, reply.Body = kindRefusal, []byte(err.Error())
	}
	_, _ = n.send(ctx, m.From, reply) // the caller retries
}
