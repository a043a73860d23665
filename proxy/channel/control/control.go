// Package control runs a peer's share of the channels, and answers for all of them (ADR 0058).
//
//  1. Each peer reports to the leader which channels its configuration has (report.go).
//  2. The leader writes an assignment for each channel to the log (leader.go, package assign).
//  3. Each peer starts and stops its runners to match the assignments (runs.go). A new peer takes the
//     channel from the previous one (handover.go).
//
// Viewers start the channels that run on demand (demand.go). Operators read and pin them (status.go, pin.go).
package control

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"srsx/lb"
	"srsx/proxy/channel"
	"srsx/proxy/channel/assign"
	"srsx/proxy/channel/channelview"
)

// Definition is a channel as the configuration has it.
type Definition struct {
	channel.Spec

	OnDemand bool
}

// Runner is one channel at this peer, as a [channel.Channel] is.
type Runner interface {
	Ready(ctx context.Context) error
	TakeOver(mark []byte)
	Published(ctx context.Context) error
	Update(spec channel.Spec)
	Release(ctx context.Context) (mark []byte)
	Stop()
	Done() <-chan struct{}
	Status() channel.Status
}

// Group is the other peers.
type Group interface {
	// AskLeader sends a question to the leader's [Controller.AnswerAsLeader].
	AskLeader(ctx context.Context, question []byte) ([]byte, error)
	// AskOne sends a question to [Controller.Answer] of the peer with a node ID. It returns nil after a failure.
	AskOne(ctx context.Context, id string, question []byte) []byte
	// TellAll sends a question to all other live peers, and waits for them.
	TellAll(ctx context.Context, question []byte)
	// Barrier returns when this peer has all items that were committed before the call.
	Barrier(ctx context.Context) error
	// Leads reports whether this peer is the leader, and can write to the log.
	Leads() bool
	// Size returns the number of live peers, with this one.
	Size() int
}

// Config configures a [Controller].
type Config struct {
	ID, Name string // of this peer
	Store    lb.Store
	Group    Group         // nil: this peer is alone, and runs all its channels
	Timing   assign.Timing // default: assign.DefaultTiming(1)
	Reserve  bool          // see assign.Report

	// HasViewers reports whether this peer has a player of a stream.
	HasViewers func(lb.Stream) bool
	// IsPublished reports whether a stream has a publisher at any peer, as far as this one knows.
	IsPublished func(lb.Stream) bool
	// OnReserved is called when a name becomes a channel's. It must not block. Optional.
	OnReserved func()
	// OnEvent gets the events of all peers' channels. It must not block. Optional.
	OnEvent func(channelview.ChannelEvent)

	Metrics prometheus.Registerer // default: registered nowhere
	Log     *slog.Logger          // default: none
}

// Controller is safe for concurrent use. It reserves the names of channels at once, and needs
// [Controller.Run] for everything else.
type Controller struct {
	config  Config
	catalog *catalog
	peers   *caller
	runs    *runs
	reports *reporter
	leader  *leader
	viewers *viewers
	events  *events

	isLeaving atomic.Bool
}

// New returns a controller without channels.
func New(config Config) *Controller {
	config.Log = cmp.Or(config.Log, slog.New(slog.DiscardHandler))
	config.Timing = cmp.Or(config.Timing, assign.DefaultTiming(1))
	if config.OnReserved == nil {
		config.OnReserved = func() {}
	}
	if config.OnEvent == nil {
		config.OnEvent = func(channelview.ChannelEvent) {}
	}
	c := &Controller{config: config}
	c.events = newEvents(&c.config)
	c.catalog = newCatalog(&c.config, c.events)
	c.peers = &caller{config: &c.config, answer: c.answer}
	c.reports = newReporter(&c.config, c.catalog, c.isLeaving.Load)
	c.runs = newRuns(&c.config, c.catalog, c.peers, c.reports)
	c.leader = newLeader(&c.config, c.catalog)
	c.viewers = newViewers(&c.config, c.catalog, c.peers)
	if config.Metrics != nil {
		config.Metrics.MustRegister(c.events.switches, c.runs.takeovers, prometheus.CollectorFunc(c.collect))
	}
	return c
}

// Configure replaces the channels of this peer's configuration. It does not wait.
func (c *Controller) Configure(definitions []Definition) { c.catalog.define(definitions) }

// Run does the work until ctx ends. Call it once, when the configuration is complete. start starts a
// runner in standby. The runners outlive ctx, for a hot restart; [Controller.Close] ends them.
func (c *Controller) Run(ctx context.Context, start func(context.Context, channel.Spec) Runner) {
	var loops sync.WaitGroup
	defer loops.Wait()
	loops.Go(func() { c.catalog.follow(ctx) })
	loops.Go(func() { c.viewers.run(ctx) })
	if c.config.Group == nil {
		loops.Go(func() { c.dropUnusedPins(ctx) })
	} else {
		loops.Go(func() { c.reports.run(ctx) })
		loops.Go(func() { c.leader.run(ctx) })
		loops.Go(func() { c.events.spread(ctx) })
	}
	c.runs.run(ctx, start)
}

// Close ends the channels that still run here as lost encoders, so that their viewers wait for the
// next peer. It starts none afterwards.
func (c *Controller) Close() { c.runs.close() }

// Switched must be called for each switch of a runner. It does not block.
func (c *Controller) Switched(name lb.Stream, s channel.Switch) { c.events.switched(name, s) }
