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

	"github.com/prometheus/client_golang/prometheus"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/jobs"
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
	ReplaceLost()
	Published(ctx context.Context) error
	Update(spec channel.Spec)
	Release(ctx context.Context) (mark []byte)
	Stop()
	Done() <-chan struct{}
	Status() channel.Status
}

// Config configures a [Controller].
type Config struct {
	Store   lb.Store
	Group   *group.Group  // a single peer runs all its channels
	Timing  assign.Timing // default: assign.DefaultTiming(1)
	Reserve bool          // see assign.Report
	// ServeAlone leaves a silent member its channels, because it may still run them at another origin.
	ServeAlone bool

	// HasViewers reports whether this peer has a player of a stream.
	HasViewers func(lb.Stream) bool
	// IsPublished reports whether a stream has a publisher at any peer, as far as this one knows.
	IsPublished func(lb.Stream) bool
	// IsGuarded reports whether the viewers of a stream need permission. Optional.
	IsGuarded func(lb.Stream) bool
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
	runs    *runs
	reports *reporter
	leader  *leader
	viewers *viewers
	events  *events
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
	c.reports = newReporter(&c.config, c.catalog)
	c.runs = newRuns(&c.config, c.catalog, c.reports)
	c.leader = newLeader(&c.config, c.catalog)
	c.viewers = newViewers(&c.config, c.catalog)
	c.handleCalls(config.Group)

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
	work := []jobs.Job{
		c.catalog.job("channels.read-assignments", AssignmentTable), c.catalog.job("channels.read-pins", PinTable),
		c.runs.job(start), c.viewers.job(),
	}
	if c.config.Group.IsSingle() {
		work = append(work, jobs.Job{Name: "channels.drop-pins", AtStart: true, Wake: c.catalog.watch(), Do: jobs.Func(c.dropUnusedPins)})
	} else {
		work = append(work, c.reports.job(), c.leader.job(), c.events.job())
	}

	jobs.Run(ctx, work...)
}

// Close ends the channels that still run here as lost encoders, so that their viewers wait for the
// next peer. It starts none afterwards.
func (c *Controller) Close() { c.runs.close() }

// Switched must be called for each switch of a runner. It does not block.
func (c *Controller) Switched(name lb.Stream, s channel.Switch) { c.events.switched(name, s) }
