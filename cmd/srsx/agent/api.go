package agent

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/pprof"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"srsx/lb"
	"srsx/proxy/admin"
	"srsx/proxy/origin/health"
	"srsx/proxy/session/access"
	"srsx/proxy/transport/listen"
)

func (a *agent) newAdmin() *admin.Server {
	a.registry.MustRegister(admin.NewCollector(a.balancer), admin.NewPoolCollector(a.balancer), &a.board, prometheus.CollectorFunc(a.collectExpiry))
	cfg := admin.Config{
		Node: a.node, Version: a.process.Version, Log: a.log, Gatherer: a.registry, Console: a.consoleHandler(),
		Balancer: a.balancer, Sessions: a.router, Members: a.members, Pulls: a.pulls, Diagnose: a.runDoctor, DebugFiles: a.debugFiles,
		Access: a.config.Access(a.config.Advertise, a.node), Origins: a.originRules(),
		URL: a.systemURL(), Limits: a.config.Limits.State(), OriginTTL: a.config.OriginTTL, ReadyGrace: a.config.ReadyGrace,
		Role: a.config.Role, Sign: a.sign, Redact: a.guard.Redact, Probe: probeOrigin, Kinds: a.kinds,
		Identify: a.kinds.Identify, Adviser: a.kinds.adviser, OwnFindings: a.ownFindings, OriginWait: a.router.OriginWait,
		SiteAt: a.siteAt, ClientRules: clientRules{a.guard, a}, DroppedDatagrams: a.droppedDatagrams,
		StreamOf: a.vhosts.StreamOf,
		Store:    a.store, Configuration: a.configs, Channels: a.channels, Backups: a.backups(), Joined: a.ready,
		Leader: func() string { return a.node },
		States: func() map[string]string { return map[string]string{} },
	}
	if g := a.group; g != nil {
		cfg.AskPeers = a.asker(topicAdmin, sessionMemory).each
		cfg.Leader = g.leader
		cfg.States = g.states
		cfg.MemberNames = g.memberNames
		cfg.Shared = stateAPI{g}
	}
	if a.raft != nil {
		cfg.Cluster = clusterAPI{a.raft.Peer, a.leave}
	}
	server := admin.NewServer(cfg)
	a.registry.MustRegister(prometheus.CollectorFunc(server.Monitor().Collect))
	server.Monitor().SelectSeries(access.MatchAny(a.config.HealthSeries))
	return server
}

func (a *agent) startAPIs(ctx context.Context) {
	a.serveTCP(ctx, "system-api", func(ctx context.Context, ln net.Listener) error {
		defer close(a.adminDone)
		return a.admin.Serve(ctx, ln)
	})

	api := http.NewServeMux()
	srs := a.admin.SRS()
	for _, pattern := range []string{"/api/{$}", "/api/v1/", "GET /console/"} { // api and console may also be apps
		api.Handle(pattern, srs)
	}
	if a.webrtc != nil {
		api.Handle("/", a.webrtc)
	}
	a.serveHTTP(ctx, "api", api)

	profiler := http.NewServeMux()
	profiler.HandleFunc("/debug/pprof/", pprof.Index)
	profiler.HandleFunc("/debug/pprof/profile", pprof.Profile)
	profiler.HandleFunc("/debug/pprof/trace", pprof.Trace)
	a.serveHTTP(ctx, "pprof", profiler)
}

func (a *agent) serveHTTP(ctx context.Context, flag string, handler http.Handler) {
	server := &http.Server{Handler: handler, ReadHeaderTimeout: 10 * time.Second, IdleTimeout: time.Minute}
	a.serveTCP(ctx, flag, func(ctx context.Context, ln net.Listener) error { return listen.ServeHTTP(ctx, ln, server) })
}

// probeOrigin passes an origin that has no port to probe.
func probeOrigin(ctx context.Context, o lb.Origin) error {
	err := health.Checker{}.Check(ctx, o)
	if !errors.Is(err, lb.ErrNothingToProbe) {
		return err
	}
	return nil
}
