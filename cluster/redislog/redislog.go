// Package redislog is a replicated log stored in Redis, an alternative to Raft. Redis only orders
// the commands; each peer applies them to its own state machine. Reads are local and work without
// Redis. Writes wait for it.
package redislog

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"

	"srsx/cluster/internal/throttle"
)

// Handler is the application on top of the log.
type Handler interface {
	Observer
	// SetLeader reports that this peer gained or lost leadership.
	SetLeader(leads bool)
	// AnswerAsLeader serves [Node.Ask] on the leader. AnswerAsVoter serves [Node.Majority] on each peer.
	AnswerAsLeader(ctx context.Context, from string, question []byte) ([]byte, error)
	AnswerAsVoter(ctx context.Context, from string, question []byte) bool
}

// Peer is the information that a peer publishes with its heartbeat.
type Peer struct {
	ID       string `json:"id"`
	Name     string `json:"name"`
	Addr     string `json:"addr"`
	Version  string `json:"version"`
	Streams  int    `json:"streams"`
	Sessions int    `json:"sessions"`
	Insecure bool   `json:"insecure"`
	Serves   string `json:"serves,omitempty"` // its -role
	Commands uint8  `json:"commands"`         // newest batch version that it reads; 0.7.0 writes by it
	Leads    bool   `json:"-"`
	// KeepsVisits is always announced: without it, 0.7.0 looks up no visits by consistent hashing.
	KeepsVisits bool `json:"keeps_visits"`
}

// Config of a [Node].
type Config struct {
	LogConfig // ID is required; Open sets Observer to the handler

	Handler Handler
	// Self returns this peer's information; the node fills in ID, Commands and KeepsVisits.
	Self func() Peer
	// Media answers another peer's [Node.AskPeer].
	Media func(question []byte) ([]byte, error)
	// RosterFile keeps [Node.Members] across restarts; default: none.
	RosterFile string
}

// Node adds presence, leader election and RPC to a [Log]. It is safe for concurrent use.
type Node struct {
	*Log

	config Config
	runID  uint64 // distinguishes two processes with one identity

	pending      sync.Map // call id -> chan message, for calls that await a reply
	presence     atomic.Pointer[presence]
	duplicate    atomic.Bool   // see errDuplicateID
	deadLeader   chan string   // id of a leader that has no subscription
	unsubscribed chan struct{} // signals that our own subscription is missing
	heard        chan struct{} // signals a heartbeat that has succeeded
	arrived      chan struct{} // signals a new peer
	roster       roster
	oldPeerLog   *throttle.Throttle
}

// Open returns a node that is ready for Run. It fails as [OpenLog] does.
func Open(ctx context.Context, config Config) (*Node, error) {
	config.Observer = config.Handler
	log, err := OpenLog(ctx, config.LogConfig)
	if err != nil {
		return nil, err
	}
	n := &Node{
		Log: log, config: config, runID: rand.Uint64(),
		deadLeader: make(chan string, 1), unsubscribed: make(chan struct{}, 1), heard: make(chan struct{}, 1),
		arrived: make(chan struct{}, 1), oldPeerLog: throttle.New(oldPeerLogInterval),
	}
	n.presence.Store(&presence{})
	n.loadRoster()
	return n, nil
}

// Run runs the node until ctx ends, then leaves the peer list.
func (n *Node) Run(ctx context.Context) {
	// Subscribe first: a peer without a subscription counts as dead.
	subscription := subscribe(ctx, n)
	var running sync.WaitGroup
	defer n.close()
	defer n.leave(context.WithoutCancel(ctx))
	defer running.Wait()
	running.Go(func() { n.follow(ctx) })
	running.Go(func() { n.heartbeatLoop(ctx) })
	running.Go(func() { n.rosterLoop(ctx) })
	listen(ctx, n, subscription)
}
