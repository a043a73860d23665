// Package agent runs a peer. It wires the other packages together, starts and stops them in order,
// and handles the signals for reload and hot restart. Start reading at agent.run.
//
// Decisions that involve several parts are in its subpackages. Each is given the parts that it needs,
// and none knows the agent.
package agent

import (
	"context"
	"errors"
	"log/slog"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/otel/trace"
	"golang.org/x/sync/errgroup"

	"srsx/cluster/itemfile"
	"srsx/cluster/node"
	"srsx/cmd/srsx/agent/admission"
	"srsx/cmd/srsx/agent/channelmedia"
	"srsx/cmd/srsx/agent/checkup"
	"srsx/cmd/srsx/agent/dev"
	"srsx/cmd/srsx/agent/host"
	"srsx/cmd/srsx/agent/identity"
	"srsx/cmd/srsx/agent/listeners"
	"srsx/cmd/srsx/agent/origins"
	"srsx/cmd/srsx/agent/site"
	"srsx/cmd/srsx/agent/telemetry"
	"srsx/cmd/srsx/backend"
	"srsx/cmd/srsx/command"
	"srsx/cmd/srsx/config"
	"srsx/cmd/srsx/handover"
	"srsx/cmd/srsx/otlp"
	"srsx/cmd/srsx/reconfig"
	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/jobs"
	"srsx/lb/shared"
	"srsx/proxy/admin"
	"srsx/proxy/channel"
	"srsx/proxy/channel/control"
	"srsx/proxy/edge"
	"srsx/proxy/edgelink"
	"srsx/proxy/gate/access"
	"srsx/proxy/gate/hook"
	"srsx/proxy/gate/identify"
	"srsx/proxy/gate/show"
	"srsx/proxy/http/hls"
	"srsx/proxy/http/httpstream"
	"srsx/proxy/origin/advice"
	"srsx/proxy/origin/static"
	"srsx/proxy/panics"
	"srsx/proxy/rtmp"
	"srsx/proxy/session/outcome"
	"srsx/proxy/session/routing"
	"srsx/proxy/srt"
	"srsx/proxy/transport/certs"
	"srsx/proxy/transport/netloop"
	"srsx/proxy/transport/tlsconn"
	"srsx/proxy/transport/uplink"
	"srsx/proxy/webrtc"
)

// agent is one running peer. Plain fields are set during the start and not changed afterwards.
type agent struct {
	process   command.Process
	source    config.Source
	config    *config.Config    // as at the start; a reload does not replace it
	configs   *reconfig.Manager // knows what is in force now
	log       *slog.Logger
	level     slog.LevelVar
	logTail   telemetry.LogTail
	secrets   telemetry.Secrets
	incidents *checkup.Incidents
	traces    *otlp.Traces // nil without a collector
	registry  *prometheus.Registry
	jobs      jobs.Registry

	dir       *node.DataDir
	node      string
	address   string          // host at which other peers reach this one
	certs     *certs.Store    // nil without TLS
	tls       *tlsconn.Server // nil without TLS
	acme      *certs.ACME     // nil without -acme
	listeners *listeners.Set
	cacheSize int64 // bytes for HLS, within the memory limit
	uplink    uplink.Dialer

	store     *shared.Store
	balancer  backend.Balancer
	backend   *backend.Backend
	peers     *group.Group
	router    *routing.Router
	outcomes  *outcome.Ledger
	kinds     *origins.Kinds
	adviser   *advice.Adviser
	static    *static.Keeper
	origins   *origins.Static
	absent    origins.Absent
	upstreams *edge.UpstreamPeers // nil unless this is an edge in a cluster
	hooks     *hook.Hooks
	guard     *access.Guard
	policy    *admission.Policy
	shows     *show.Register   // nil at an edge outside the cluster, where upstream names the shows
	link      *edgelink.Client // nil unless this is an edge with a token
	hub       *edgelink.Hub

	channels     *control.Controller
	channelMedia *channelmedia.Media
	media        channel.Config

	vhosts      identify.VHosts
	localKey    hls.HintKey // signs while there is no shared secret
	admin       *admin.Server
	site        *site.Site
	board       edge.Monitor
	http        *httpstream.Server // nil if off
	webrtc      *webrtc.Server     // nil if off
	rtmp        *rtmp.Server
	backendOpen atomic.Bool // backend may be read; listeners accept before that
	isServing   atomic.Bool // the servers have started

	tasks         *errgroup.Group // the first error stops the peer
	servers       sync.WaitGroup  // done when the last TCP client has gone
	adminDone     chan struct{}   // closed after the last request to the system API
	closing       atomic.Bool     // listeners are being closed on purpose
	stopExclusive func()          // ends the tasks that only one process of a peer may run

	ports       *handover.Ports
	predecessor *handover.Predecessor // nil unless started by a hot restart
	inherited   handover.State
	successors  chan *handover.Successor // receives the successor when it is ready
	restarting  atomic.Bool
}

func newAgent(p command.Process, source config.Source, c *config.Config) *agent {
	a := &agent{
		process: p, source: source, config: c, registry: telemetry.NewRegistry(p.Version),
		adminDone: make(chan struct{}),
		ports:     handover.Inherit(c.Inherited), successors: make(chan *handover.Successor, 1),
	}

	a.level.Set(c.LogLevel)
	a.incidents = checkup.NewIncidents()
	a.hideSecretsOf(c)
	a.log = slog.New(a.secrets.Handler(slog.NewMultiHandler(telemetry.NewLogger(p, &a.logTail, &a.level).Handler(), a.incidents.Handler())))
	panics.SetLog(a.log)

	a.uplink.Trust(c.UpstreamRoots)

	return a
}

// run opens the peer's resources, serves until a signal or an error, and closes them in reverse.
func (a *agent) run(ctx context.Context) (err error) {
	ctx, cancel := context.WithCancel(jobs.WithRegistry(ctx, &a.jobs))
	defer cancel()

	err = a.ports.CheckPredecessor(ctx)
	if err != nil {
		return err
	}

	a.warnIgnored(ctx, a.config)
	err = a.openDataDir(ctx)
	if err != nil {
		return err
	}
	defer a.dir.Close() //nolint:errcheck // the lock is released on exit anyway

	err = a.loadIdentity(ctx)
	if errors.Is(err, backend.ErrStopped) {
		return nil
	}
	if err != nil {
		return err
	}

	a.peers = group.New(a.dir.NodeID(), a.node)

	a.outcomes = outcome.NewLedger()

	// Ports come before the backend, so that a port in use fails the start without side effects.
	a.listeners = listeners.New(listeners.Config{
		Settings: a.config, Address: a.address, Ports: a.ports, TLS: a.tls, Exempt: a.isProxyOrPeer, Metrics: a.registry, Log: a.log,
		Rejections: a.outcomes,
	})
	defer a.listeners.CloseUDP()
	defer a.listeners.CloseExceptSRT()

	err = a.listeners.Open(ctx)
	if err != nil {
		return err
	}

	a.cacheSize = host.LimitMemory(ctx, a.config, a.process.Env, a.log)
	runtime.GOMAXPROCS(netloop.Processors())

	disk := itemfile.NewDisk(a.dir.Path(identity.ItemsFile))
	defer disk.Close()
	err = disk.Preload() // while a predecessor still serves
	if err != nil {
		return err
	}

	a.predecessor, a.inherited, err = a.ports.AwaitPredecessor(ctx)
	if err != nil {
		return err
	}

	err = a.openStore(ctx, disk)
	if err != nil {
		return err
	}

	a.kinds = origins.NewKinds(a.config, &a.uplink, func() []lb.OriginStatus { return a.balancer.Origins() }) // for the backend's probes
	a.link = a.newLink()                                                                                      //nolint:contextcheck // the link runs until it is closed
	err = a.openBackend(ctx)
	if err != nil {
		return err
	}
	defer a.backend.Close(ctx) // after the sessions, which release their placements to it

	a.configs = a.newConfigs()
	a.backendOpen.Store(true)

	a.traces, err = otlp.Open(ctx, a.process.Version, a.process.Env)
	if err != nil {
		return err
	}

	var tracer trace.Tracer // a nil interface when tracing is off
	if a.traces != nil {
		defer a.flushTraces(ctx, a.traces)
		tracer = a.traces
	}

	a.openRouter(tracer) //nolint:contextcheck // a mirror lives as long as its session
	return a.serve(ctx)
}

func (a *agent) openRouter(tracer trace.Tracer) {
	c := a.config
	a.hooks = hook.New(a.node, a.log, a.registry)
	a.hooks.IsPublished = a.isPublished
	a.hooks.Configure(c.Hooks.Config())
	a.guard = a.newGuard()
	a.secrets.SetStreamKeys(a.guard.Keys())

	a.static = a.newKeeper()
	a.origins = &origins.Static{Keeper: a.static, Configs: a.configs}

	a.vhosts, _ = identify.NewVHosts(c.VHosts...) // validated
	a.vhosts = a.vhosts.WithDialects(a.kinds).WithGuard(func() bool { return a.router.Gate.GuardsAny() })
	a.policy = admission.NewPolicy(a.guard, a.hooks, a.vhosts, a.configs)
	if !c.Role.IsEdge() || c.Clustered() {
		a.shows = a.newShows()
	}

	a.channels = a.newChannels()
	a.channelMedia = &channelmedia.Media{Channels: a.channels, Balancer: a.balancer, Kinds: a.kinds, UpstreamQuery: c.UpstreamQuery, Log: a.log}

	limits := c.Limits.Clients()
	limits.Exempt = a.isProxyOrPeer
	a.router = routing.New(a.balancer, routing.Config{
		Log: a.log, Metrics: a.registry, PlaceTimeout: c.PlaceTimeout, Limits: limits, Admission: a.hooks, Hold: a.configs,
		ProbeSRT: srt.Probe, CheckTimeout: a.process.CheckTimeout, Outcomes: a.outcomes, Shows: a.shows, Group: a.peers,
		Tracer: tracer, Access: a.guard, ViewerID: a.viewerID(), PublishedElsewhere: a.publishedElsewhere,
		PublisherGrace: c.PublisherGrace, CheckInterval: time.Second, PullsViaPeers: a.pullsViaPeers(), WaitsForUpstream: a.config.Role.IsEdge(),
		Channels: a.channels, IsChannel: a.channels.IsChannel, Uplink: &a.uplink, Upstream: a.upstreamGate(), LinksTo: a.linksTo, Remote: a.remoteShows(),
		EvictElsewhere: a.evictElsewhere, BeforeDial: a.kinds.BeforeDial, ConfirmAddress: a.static.Confirm,
		DropOrphan: a.dropOrphan, IsUnfed: a.isUnfed, ServesAlone: c.ServeAlone, PublishersAt: a.publishersAt(),
	})

	a.adviser = advice.New(a.kinds, currentBalancer{a.balancer, a.router})

	if a.predecessor != nil {
		a.predecessor.Mirror(a.router, a.inherited.Sessions)
		a.router.InheritGraces(a.inherited.Graces)
	}
}

// serve starts all tasks and waits for them.
func (a *agent) serve(ctx context.Context) error {
	forced, force := context.WithCancelCause(context.WithoutCancel(ctx))
	defer force(nil)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	a.tasks, ctx = errgroup.WithContext(ctx)
	defer context.AfterFunc(ctx, a.listeners.CloseExceptSRT)()

	exclusive, stop := context.WithCancel(ctx)
	defer stop()
	var running sync.WaitGroup
	a.stopExclusive = func() { stop(); running.Wait() }
	if a.backend.Fleet != nil {
		a.goCounted(&running, func() error { return a.backend.Fleet.Serve(exclusive) })
		a.goCounted(&running, func() error { a.backend.Fleet.RunBalancer(exclusive); return nil })
	}

	a.site = a.newSite()
	a.site.Locator = a.newLocator()
	a.hub = a.newHub()
	a.admin = a.newAdmin()
	a.configureChannels(a.config)
	defer a.channels.Close()

	if err := a.startConfigs(exclusive, func(task func() error) { a.goCounted(&running, task) }); err != nil {
		return err
	}

	if err := a.registerStatic(ctx); err != nil {
		return err
	}

	a.keepOrigins(exclusive, &running)

	a.tasks.Go(func() error { return a.router.Run(ctx) })
	a.tasks.Go(func() error { return a.watchFreezes(ctx) })
	a.tasks.Go(func() error { return a.watchFounding(ctx) })
	a.tasks.Go(func() error { return a.kinds.Run(ctx) })
	a.tasks.Go(func() error { return a.admin.Run(ctx) })
	a.tasks.Go(func() error { return a.hooks.Run(ctx) })
	a.tasks.Go(func() error { return a.guard.Run(ctx, a.visitors) })
	if a.link != nil {
		a.tasks.Go(func() error { return a.link.Run(ctx) })
	}

	a.goCounted(&running, func() error { a.hub.Run(exclusive); return nil })
	a.goCounted(&running, func() error { a.policy.FollowLocks(exclusive); return nil })
	a.goCounted(&running, func() error { a.policy.NoteVHosts(exclusive, a.store); return nil })
	a.goCounted(&running, func() error { return a.measure(exclusive) })
	if a.pullsViaPeers() {
		a.upstreams = edge.NewUpstreamPeers(a.backend.Raft.Upstreams)
		a.goCounted(&running, func() error { return a.upstreams.Measure(exclusive) })
	}

	if err := a.startServing(ctx); err != nil {
		return err
	}

	a.goCounted(&running, func() error { return a.static.Run(exclusive) })
	a.goCounted(&running, func() error { a.site.Locator.Run(exclusive); return nil })
	a.goCounted(&running, func() error { a.recordMoves(exclusive); return nil })
	a.goCounted(&running, func() error { a.runChannels(exclusive); return nil })
	a.goCounted(&running, func() error { a.admin.Discover(exclusive); return nil })
	if a.acme != nil { // after the servers, which answer its challenges
		a.goCounted(&running, func() error { return a.acme.Run(exclusive) })
	}

	a.announce(ctx)
	a.tasks.Go(func() error { return a.handleSignals(ctx, forced, force) })

	return a.wait(ctx, forced)
}

// goCounted starts a task that wg can also wait for.
func (a *agent) goCounted(wg *sync.WaitGroup, task func() error) {
	wg.Add(1)
	a.tasks.Go(func() error {
		defer wg.Done()
		return task()
	})
}

// announce logs the listeners and the warnings, and reports that the peer is ready.
func (a *agent) announce(ctx context.Context) {
	a.listeners.Announce(ctx)
	for _, warning := range a.securityWarnings() {
		a.log.WarnContext(ctx, "INSECURE", "why", warning.What)
	}

	if a.config.Dev && !a.process.JSON {
		dev.PrintHelp(a.process.Stdout, a.process.Args[0], a.config, a.listeners)
	}

	// This line comes last, because scripts wait for it before they read the others.
	a.log.InfoContext(ctx, "ready", "node", a.node, "version", a.process.Version)
	if a.predecessor == nil { // otherwise the predecessor notifies systemd
		host.NotifySystemd(ctx, a.config.NotifySocket, "READY=1", a.log)
	}
}
