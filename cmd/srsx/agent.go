package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"go.opentelemetry.io/otel/trace"
	"golang.org/x/sync/errgroup"

	"srsx/cluster"
	clusterpeer "srsx/cluster/peer"
	"srsx/lb"
	"srsx/lb/replica"
	"srsx/proxy/admin"
	"srsx/proxy/certs"
	"srsx/proxy/console"
	"srsx/proxy/datagram"
	"srsx/proxy/edge"
	"srsx/proxy/handover"
	"srsx/proxy/hook"
	"srsx/proxy/hostnet"
	"srsx/proxy/httpstream"
	"srsx/proxy/identify"
	"srsx/proxy/listen"
	"srsx/proxy/otlp"
	"srsx/proxy/routing"
	"srsx/proxy/socket"
	"srsx/proxy/srt"
	"srsx/proxy/webrtc"
)

// agent is one running peer.
type agent struct {
	config    config
	from      source // of the configuration, to read it again
	node      string
	address   string // host at which other peers reach this one
	version   string
	level     *slog.LevelVar
	log       *slog.Logger
	recent    *lastLines // of log
	dir       *cluster.DataDir
	registry  *prometheus.Registry
	balancer  backend
	company   company // nil: this peer is alone
	member    *member // nil: this peer is not one of a cluster
	fleet     *fleet  // nil: this peer shares nothing over Redis
	peerAddrs peerAddrs
	keyless   bool        // one of a cluster that anybody may join
	guarded   atomic.Bool // who registers an origin needs a token
	router    *routing.Router
	hooks     *hook.Hooks
	certs     *certs.Store // for clients; nil: none
	acme      *certs.ACME  // nil: it gets none
	admin     *admin.Server
	media     map[string]net.Listener // by flag
	control   map[string]net.Listener // by flag: stay open while sessions run out
	board     edge.Board              // what this peer fetches for those who share it
	srt       *datagram.Socket        // nil: off; its server closes it, since sessions need it until they end
	rtc       *datagram.Socket        // media of WebRTC; nil: off. TCP is in media. Open while sessions run out
	webrtc    atomic.Pointer[webrtc.Server]
	answerers atomic.Pointer[[]func(question []byte) []byte] // to other peers, once the servers exist
	players   *httpstream.Server                             // nil: off
	closing   atomic.Bool                                    // the media listeners are being closed
	dead      chan error                                     // the first listener that stopped by itself
	process   process
	serving   *errgroup.Group // all that has to end with the process
	clients   sync.WaitGroup  // the servers that clients connect to, until the last has gone
	answered  chan struct{}   // closed when the system API has answered its last request

	// A process of this peer may take the place of the one before; see docs/adr/0024.
	inherited   inheritance
	predecessor *handover.Predecessor // nil: there is none
	estate      handover.Estate       // of the predecessor
	ports       map[string]descriptor // by flag and address, for the successor
	successors  chan *successor       // the one that is ready
	restarting  atomic.Bool           // there is one, or it is being started
	cease       context.CancelFunc    // ends what asPeer has begun, and waits for it
	backendEnds sync.Once

	// reloaded is the configuration in force where it can change. Only the
	// goroutine that waits for signals uses it.
	reloaded config

	staticMu sync.Mutex                      // guards static
	static   map[lb.OriginID]lb.Registration // of the configuration, as registered
}

// runAgent runs a peer until a signal or an error ends it.
func runAgent(ctx context.Context, from source, c config, p process) (err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	a := newAgent(from, c, p)
	defer a.inherited.close()
	if err = a.openDataDir(); err != nil {
		return err
	}
	defer a.dir.Close() //nolint:errcheck // the lock goes with the process at the latest
	if a.node, err = keepNode(a.dir.Path(nodeNameFile), c.node); err != nil {
		return err
	}
	if a.address, err = a.chooseAddress(ctx); err != nil {
		return err
	}
	a.guarded.Store(!a.accessOf(&c).AnybodyRegisters())
	a.registry = newRegistry(a.version)
	metrics := listen.NewMetrics(a.registry)
	if err = a.openCertificates(); err != nil {
		return err
	}
	// All ports first: a peer that cannot have one of them starts nothing.
	defer a.closeListeners()
	if err = a.listen(ctx, metrics); err != nil {
		return err
	}
	if err = a.listenSRT(ctx); err != nil {
		return err
	}
	defer a.closeSRT()
	runtime.GOMAXPROCS(socket.Processors())
	if _, set := p.env("GOGC"); !set {
		replica.TuneCollector(ctx)
	}
	if err = a.succeed(ctx); err != nil {
		return err
	}
	if err = a.openBackend(ctx); err != nil {
		return err
	}
	defer a.closeBackend(ctx)
	a.peerAddrs.open.Store(true)
	a.hooks = hook.New(a.node, a.log, a.registry)
	a.hooks.Configure(c.sections.Hooks.config())
	traces, err := otlp.Open(ctx, a.version, p.env)
	if err != nil {
		return err
	}
	var tracer trace.Tracer // stays nil where nothing is traced
	if traces != nil {
		defer a.closeTraces(ctx, traces)
		tracer = traces
	}
	limits := c.sections.Limits.clients()
	limits.Exempt = a.speaksForMany
	a.router = routing.New(a.balancer, routing.Config{
		Log: a.log, Metrics: a.registry, PlaceTimeout: c.placeTimeout, Limits: limits, Admission: a.hooks,
		Probes: map[lb.Protocol]func(context.Context, string) error{lb.SRT: srt.Probe},
		Tracer: tracer,
	})
	if a.predecessor != nil {
		a.predecessor.Mirror(a.router, a.estate.Sessions) //nolint:contextcheck // their end is the other process's affair
	}
	return a.run(ctx, p)
}

// newAgent returns a peer that has nothing open yet, but for what it inherits.
func newAgent(from source, c config, p process) *agent {
	level := new(slog.LevelVar)
	level.Set(c.logLevel)
	recent := new(lastLines)
	return &agent{
		config: c, from: from, reloaded: c, version: buildVersion(version), level: level, log: newLog(p.stderr, recent, level), recent: recent,
		media: make(map[string]net.Listener), control: make(map[string]net.Listener), dead: make(chan error, 1),
		static: make(map[lb.OriginID]lb.Registration), process: p, inherited: inherit(p.env), ports: make(map[string]descriptor),
		successors: make(chan *successor, 1), answered: make(chan struct{}), cease: func() {},
	}
}

// openDataDir locks the data directory, or takes over the lock that the process before has.
func (a *agent) openDataDir() (err error) {
	if lock := a.inherited.take(inheritedLock); lock != nil {
		a.dir, err = cluster.InheritDataDir(a.config.dataDir, lock)
	} else {
		a.dir, err = cluster.OpenDataDir(a.config.dataDir)
	}
	if err != nil {
		return fmt.Errorf("-data-dir: %w", err)
	}
	return nil
}

// newRegistry returns the metrics that every process has.
func newRegistry(version string) *prometheus.Registry {
	registry := prometheus.NewRegistry()
	registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "srsx_build_info", Help: "1, labelled with the version.", ConstLabels: prometheus.Labels{"version": version},
	}, func() float64 { return 1 }))
	return registry
}

// closeTraces sends what is left of them, if somebody takes it.
func (a *agent) closeTraces(ctx context.Context, traces *otlp.Traces) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), goodbyeTimeout)
	defer cancel()
	if err := traces.Close(ctx); err != nil {
		a.log.WarnContext(ctx, "traces not sent", "err", err)
	}
}

// openBackend opens what decides where streams are.
func (a *agent) openBackend(ctx context.Context) error {
	c := &a.config
	if c.clustered() {
		return a.joinCluster(ctx)
	}
	if clusterpeer.Belongs(a.dir) {
		a.log.WarnContext(ctx, "this peer belongs to a cluster and runs without it: start it with -lb raft", "data_dir", a.config.dataDir)
	}
	if c.lb == "redis" {
		return a.joinFleet(ctx)
	}
	return a.openAlone() //nolint:contextcheck // it outlives the sessions that release to it: Close ends it
}

// closeBackend comes last: a session that ends still says what it releases.
func (a *agent) closeBackend(ctx context.Context) { a.backendEnds.Do(func() { a.endBackend(ctx) }) }

func (a *agent) endBackend(ctx context.Context) {
	_ = a.balancer.Close()
	if a.member == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), goodbyeTimeout)
	defer cancel()
	if err := a.member.Shutdown(ctx); err != nil {
		a.log.WarnContext(ctx, "cluster left in disorder", "err", err)
	}
}

// knownOrigins returns what registers the origins that send no heartbeat: those
// of the configuration, and the one of -dev, which starts now.
func (a *agent) knownOrigins(ctx context.Context, serving *errgroup.Group) (func() error, error) {
	static, err := a.config.staticOrigins()
	if err != nil {
		return nil, err
	}
	if !a.config.dev {
		return func() error { return a.applyStatic(ctx, static) }, nil
	}
	dev, err := a.startDev(ctx, serving)
	if err != nil {
		return nil, err
	}
	return func() error { return errors.Join(a.applyStatic(ctx, static), a.balancer.Register(ctx, dev)) }, nil
}

const nodeNameFile = "node-name"

// nodeName returns the name of this peer: the one given now, or the one it had
// before, or the host's.
func nodeName(path, given string) (name, before string, err error) {
	kept, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", "", fmt.Errorf("read node name: %w", err)
	}
	before = strings.TrimSpace(string(kept))
	if name = cmp.Or(given, before); name == "" {
		name, _ = os.Hostname()
	}
	if name == "" || checkNode(name) != nil {
		name = "srsx"
	}
	return name, before, nil
}

// keepNode returns the name of this peer and keeps it, since a host may be renamed.
func keepNode(path, given string) (string, error) {
	name, before, err := nodeName(path, given)
	if err != nil || name == before {
		return name, err
	}
	if err := os.WriteFile(path, []byte(name+"\n"), 0o600); err != nil {
		return "", fmt.Errorf("keep node name: %w", err)
	}
	return name, nil
}

func (a *agent) newAdmin() *admin.Server {
	a.registry.MustRegister(admin.NewCollector(a.balancer), &a.board)
	var steers admin.Cluster // stays nil for a peer that is not one of a cluster
	var shared admin.Shared  // stays nil for a peer alone
	switch {
	case a.member != nil:
		steering := steered{a.member, a.leave}
		steers, shared = steering, steering
	case a.fleet != nil:
		shared = sharedOverRedis{a.fleet}
	}
	var ask admin.AskPeers
	if a.company != nil {
		ask = a.company.AskEach
	}
	return admin.NewServer(admin.Config{
		Node: a.node, AskPeers: ask, Leader: a.leader, States: a.states, Console: console.Handler(a.mediaPorts()),
		Shared: shared, Cluster: steers,
		Balancer: a.balancer, Sessions: a.router, Members: a.members, Gatherer: a.registry, Pulls: a.pulls,
		Access:  a.accessOf(&a.config),
		Origins: a.originRules(), OriginTTL: a.config.originTTL, Version: a.version, Log: a.log, ReadyGrace: a.config.readyGrace,
		Examine: a.examine, Notes: a.notes,
	})
}

// mediaPorts are where the console plays from.
func (a *agent) mediaPorts() console.Ports {
	port := func(ln net.Listener) string {
		if ln == nil {
			return ""
		}
		return strconv.Itoa(int(identify.AddrPortOf(ln.Addr()).Port()))
	}
	ports := console.Ports{RTMP: port(a.media["rtmp"]), HTTP: port(a.media["http"]), API: port(a.control["api"]), TLSOnly: a.config.tlsOnly}
	if a.srt != nil {
		ports.SRT = strconv.Itoa(int(a.srt.Addr().Port()))
	}
	ports.Hosts = make(map[string]netip.Addr)
	for flag, listener := range map[string]string{"rtmp": a.config.rtmp, "http": a.config.http, "api": a.config.api, "srt": a.config.srt} {
		if addr, ok := hostnet.Bound(listener); ok {
			ports.Hosts[flag] = addr
		}
	}
	return ports
}

// originRules are those for origins at this peer, whose ports are open.
func (a *agent) originRules() admin.OriginRules {
	rules := admin.OriginRules{
		Allow: a.config.originAllow, Overrides: a.config.overrides(), OwnNames: []string{a.node, a.address},
	}
	if name, err := os.Hostname(); err == nil {
		rules.OwnNames = append(rules.OwnNames, name)
	}
	for _, listeners := range []map[string]net.Listener{a.media, a.control} {
		for _, ln := range listeners {
			rules.Own = append(rules.Own, identify.AddrPortOf(ln.Addr()))
		}
	}
	if a.srt != nil {
		rules.Own = append(rules.Own, a.srt.Addr())
	}
	return rules
}
