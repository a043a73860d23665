// Package redislog has peers agree through a Redis that they run anyway. Redis
// keeps a log of commands and decides nothing: every peer applies the log to its
// own state machine, as the peers of a Raft cluster do, and the same balancer
// follows it. What is known is served without Redis; what is new waits for it.
package redislog

import (
	"context"
	"math/rand/v2"
	"sync"
)

// Balancer follows the log and answers for this peer; see srsx/lb/replicated.
type Balancer interface {
	Observer
	// Lead tells whether this peer decides from now on.
	Lead(leads bool)
	// Answer answers a question to the peer that leads, Witness one to everybody.
	Answer(ctx context.Context, from string, question []byte) ([]byte, error)
	Witness(ctx context.Context, from string, question []byte) bool
}

// Peer is what the others may know of a peer.
type Peer struct {
	ID       string `json:"id"`
	Name     string `json:"name"`
	Addr     string `json:"addr"`
	Version  string `json:"version"`
	Streams  int    `json:"streams"`
	Sessions int    `json:"sessions"`
	Insecure bool   `json:"insecure"`
	Leads    bool   `json:"-"`
}

// Config of a [Node].
type Config struct {
	LogConfig // ID is needed, Observer is the Balancer

	Balancer Balancer
	// Self says what the others may know of this peer; without ID.
	Self func() Peer
	// Media answers a question to the media servers of all peers; see Node.AskMedia.
	Media func(question []byte) []byte
}

// Node is one peer's part in a fleet. Its methods are safe for concurrent use.
type Node struct {
	*Log

	config   Config
	calls    calls
	presence presence
}

// Open returns a node that waits for Run. It fails when Redis refuses it, and not
// when Redis does not answer yet.
func Open(ctx context.Context, config Config) (*Node, error) {
	config.Observer = config.Balancer
	log, err := OpenLog(ctx, config.LogConfig)
	if err != nil {
		return nil, err
	}
	n := &Node{Log: log, config: config}
	n.calls.pending = make(map[uint64]chan message)
	n.presence.gone, n.presence.unheard = make(chan string, 1), make(chan struct{}, 1)
	n.presence.run, n.calls.last = rand.Uint64(), rand.Uint64() //nolint:gosec // names
	return n, nil
}

// Run works for the node until ctx ends, and then says goodbye to the others.
func (n *Node) Run(ctx context.Context) {
	// First: a peer that nobody hears counts as gone, and misses its answers.
	subscription := n.subscribe(ctx)
	var running sync.WaitGroup
	defer n.close()
	defer n.leave(context.WithoutCancel(ctx))
	defer running.Wait()
	running.Go(func() { n.follow(ctx) })
	running.Go(func() { n.attend(ctx) })
	n.listen(ctx, subscription)
}
