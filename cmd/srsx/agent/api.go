package agent

import (
	"context"
	"net"
	"net/http"
	"net/http/pprof"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"srsx/cmd/srsx/agent/admission"
	"srsx/cmd/srsx/agent/backup"
	"srsx/cmd/srsx/agent/checkup"
	"srsx/cmd/srsx/agent/site"
	"srsx/cmd/srsx/backend"
	"srsx/lb/local"
	"srsx/lb/locate"
	"srsx/proxy/admin"
	"srsx/proxy/admin/doctor"
	"srsx/proxy/admin/peers"
	"srsx/proxy/gate/access"
	"srsx/proxy/http/httpstream"
	"srsx/proxy/http/httpstream/wayback"
	"srsx/proxy/transport/listen"
	"srsx/proxy/web/address"
)

func (a *agent) newAdmin() *admin.Server {
	checker := a.newChecker()
	rules := admission.Explainer{
		Guard: a.guard, Policy: a.policy, Gate: a.router.Gate, VHosts: a.vhosts, Placements: a.balancer, SRT: a.srtDefaults(),
		HTTP: func() *httpstream.Server { return a.http },
	}
	console := a.site.Console(func() *admin.Server { return a.admin })
	a.registry.MustRegister(admin.NewCollector(a.balancer), admin.NewPoolCollector(a.balancer), &a.board, prometheus.CollectorFunc(checker.CollectExpiry))

	cfg := admin.Config{
		Node: a.node, Version: a.process.Version, Log: a.log, Gatherer: a.registry, Console: console, HideSecrets: a.secrets.HideInFile,
		Balancer: a.balancer, Sessions: a.router, Members: a.backend.Members, Pulls: a.site.Pulls, Diagnose: checker.Diagnose, DebugFiles: a.debugFiles,
		Access: a.config.Access(a.config.Advertise, a.node), Origins: a.originRules(a.current()),
		URL: a.listeners.SystemURL(), Limits: a.config.Limits.State(), OriginTTL: a.config.OriginTTL, ReadyGrace: a.config.ReadyGrace,
		Role: a.config.Role, Sign: a.site.Sign, Redact: a.guard.Redact, Probe: a.kinds.CheckPorts, Uplink: &a.uplink, Kinds: a.kinds,
		Identify: a.kinds.Identify, Adviser: a.adviser, OwnFindings: checker.OwnFindings, OriginWait: a.router.Health().Wait,
		SiteAt: a.site.At, ClientRules: rules, DroppedDatagrams: a.listeners.DroppedDatagrams, Outcomes: a.outcomes,
		StreamOf: a.vhosts.StreamOf, Locator: a.site.Locator, EdgeDrains: locate.Drains{Store: a.store},
		Store: a.store, Configuration: a.configs, Channels: a.channels, Backups: a.newBackups(), Joined: a.ready,
		Leader: func() string { return a.node },
		Group:  a.peers, Edges: a.hub.Edges, HasEdges: a.guard.HasEdgeTokens,
	}
	if g := a.backend.Fleet; g != nil {
		cfg.Leader = g.Leader
		cfg.LastChange = g.LastChange
		cfg.Shared = backend.API{Fleet: g}
	}
	if a.backend.Raft != nil {
		cfg.Cluster = a.backend.Raft.ClusterAPI(a.leave)
		cfg.OthersDecide = a.backend.Raft.OthersDecide
	}
	server := admin.NewServer(cfg)
	a.registry.MustRegister(prometheus.CollectorFunc(server.Monitor().Collect))
	server.Monitor().SelectSeries(access.MatchAny(a.config.HealthSeries))
	return server
}

func (a *agent) newSite() *site.Site {
	const purpose = "way back"

	return &site.Site{
		Settings: a.config, Listeners: a.listeners, Certs: a.certs, VHosts: a.vhosts, Guard: a.guard, Balancer: a.balancer, Edges: &a.board,
		Book: address.Book{Balancer: a.balancer, ProfileOf: a.kinds.Of, Edge: a.config.Role.Pulls()}, Node: a.node,
		ClusterKey: backend.SigningKey(a.backend.Fleet, purpose, wayback.Key(backend.DeriveKey(a.localKey, purpose))), Link: a.link,
	}
}

func (a *agent) startAPIs(ctx context.Context, api *publicAPI) {
	a.serveTCP(ctx, "system-api", func(ctx context.Context, ln net.Listener) error {
		defer close(a.adminDone)
		return a.admin.Serve(ctx, ln)
	})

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

func (a *agent) newChecker() *checkup.Checker {
	return &checkup.Checker{
		Node: a.node, Settings: a.config, Configs: a.configs, Listeners: a.listeners, Store: a.store, Hooks: a.hooks, Static: a.static,
		Incidents: a.incidents, Backend: a.backend, Security: a.securityWarnings, Traces: a.traces, Certs: a.certs, ACME: a.acme,
		Link: a.link, Hub: a.hub, Edges: a.site.Locator.Loads, Kinds: a.kinds.Detector, Guard: a.guard,
	}
}

// securityWarnings works as soon as the listeners are open, because the backend reports it to other peers.
func (a *agent) securityWarnings() []doctor.Finding {
	isCluster := a.backend != nil && a.backend.Raft != nil

	return checkup.Exposure{Settings: a.config, PlainCluster: isCluster && a.backend.Raft.TrustsOtherHosts()}.Warnings()
}

func (a *agent) newBackups() backup.Service {
	service := backup.Service{
		Schema: backend.Schema(), Store: a.store, Configs: a.configs, View: a.policy.View,
		Peers: func() *peers.Group { return a.admin.Peers() },
	}

	service.Alone, _ = a.balancer.(*local.Balancer)
	if a.backend.Fleet != nil {
		service.Group = backend.API{Fleet: a.backend.Fleet}
	}

	return service
}
