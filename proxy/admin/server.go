// Package admin is the system API, for the registration of origins, operators and monitoring.
//
// Package client calls that API from Go. [Server] and its configuration are internal. See docs/reference/api.md.
package admin

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy/admin/client"
	"srsx/proxy/admin/jsonapi"
	"srsx/proxy/admin/peers"
	"srsx/proxy/admin/srsapi"
	"srsx/proxy/gate/streamkey"
	"srsx/proxy/origin/discovery"
	"srsx/proxy/origin/registration"
	"srsx/proxy/session/quality"
	"srsx/proxy/transport/listen"
)

type object = jsonapi.Object

// Server serves the system API. It only connects the parts that do the work, and each part declares
// its routes in a method named operations.
type Server struct {
	config Config
	mux    http.ServeMux
	srs    *srsapi.API
	limits atomic.Pointer[lb.Limits]

	guard    *guard
	srsGuard *guard // at the public port of SRS's API
	peers    *peers.Group
	names    *originNames
	views    *views
	finder   *discovery.Finder
	register *registerAPI
	health   *healthAPI
	events   *eventsAPI
	monitor  *quality.Monitor
}

// NewServer returns a server, which needs [Server.Run].
func NewServer(config Config) *Server {
	c := config.withDefaults()
	s := &Server{config: c}
	s.SetLimits(c.Limits)
	s.guard = newGuard(c.Access, c.Balancer.Origins, c.Log)
	s.srsGuard = newGuard(c.Access.atSRSAPI(), c.Balancer.Origins, c.Log)
	s.peers = peers.New(c.Group, peers.Own{
		Table: c.Sessions, Keys: streamkey.In(c.Store), Problems: s.ownProblems, Edges: c.Edges,
		Health: func(q quality.Question) quality.Answer { return s.monitor.Answer(q) },
	})
	s.names = newOriginNames(c.Balancer)
	s.views = &views{c.Balancer, s.names}
	s.finder = discovery.New(discovery.Config{
		Balancer: c.Balancer, StreamOf: c.StreamOf, Relayed: s.peers.Relayed, Profile: c.Kinds.Of, Uplink: c.Uplink,
		Credentials: func(o lb.Origin) string { return s.guard.rules.Load().Origins.of(o) },
	})
	s.register = newRegisterAPI(c, s.guard, s.peers)
	s.health = &healthAPI{
		decisive: c.Sessions.Decisive, joined: c.Joined, othersDecide: c.OthersDecide, readyGrace: c.ReadyGrace, inCluster: c.Cluster != nil, log: c.Log,
	}
	s.events = &eventsAPI{balancer: c.Balancer, leader: c.LastChange, states: c.Group.States, names: s.names, views: s.views}
	s.monitor = newMonitor(c, s.peers, &s.events.timeline)
	s.srs = srsapi.New(srsapi.Config{
		Origins: c.Balancer.Origins, Sessions: c.Sessions, Role: c.Role, Version: c.Version, Features: s.features, Uplink: c.Uplink,
		CheckAddr: s.srsGuard.admitsAddr, Guard: s.srsGuard.srsHandler, Redact: c.Redact, StreamBeforeToken: s.finder.StreamBeforeToken,
		Credentials: func(o lb.Origin, r *http.Request) string { return s.srsGuard.rules.Load().credentialsFor(o, r) },
	})
	s.mount(s.operations())
	return s
}

// Finder returns the part that asks the origins for their streams.
func (s *Server) Finder() *discovery.Finder { return s.finder }

// Sources returns what the origins pull on demand.
func (s *Server) Sources() lb.Sources { return s.finder }

func (s *Server) ownProblems() peers.Problems {
	findings := discoveryFindings(s.finder.Statuses(), s.names)
	findings = append(findings, s.config.OwnFindings()...)
	findings = append(findings, s.refusalFindings()...)
	findings = append(findings, s.register.unnamedFindings()...)
	findings = append(findings, settingFindings(s.config.Adviser.Lacks(), s.names)...)
	return peers.Problems{Refused: s.register.refusals.Recent(), Findings: findings, ForOthers: s.findingsForOthers()}
}

// Run records events, traffic, outages and the health of streams until ctx ends.
func (s *Server) Run(ctx context.Context) error {
	var recording sync.WaitGroup
	defer recording.Wait()
	recording.Go(func() { s.events.record(ctx) })
	recording.Go(func() { s.monitor.Run(ctx) })

	jobs.Run(ctx, s.events.peersJob(), jobs.Job{Name: "sessions.sample", Every: pollInterval, Do: jobs.Func(s.sample)})

	return nil
}

// sample notes the traffic, and the start or end of an outage.
func (s *Server) sample(context.Context) {
	s.config.Sessions.Sample(time.Now())
	_, _ = s.health.undecidedFor()
}

// Discover finds the origins' own streams until ctx ends. It returns at once on an edge outside a
// cluster, whose origins are peers.
func (s *Server) Discover(ctx context.Context) {
	if !s.config.Role.IsEdge() || s.config.Shared != nil {
		s.finder.Run(ctx)
	}
}

// Serve serves until ln is closed or ctx ends, as [listen.ServeHTTP] does.
func (s *Server) Serve(ctx context.Context, ln net.Listener) error {
	server := &http.Server{
		Handler:           s,
		ReadHeaderTimeout: 10 * time.Second,
		ReadTimeout:       15 * time.Second,
		IdleTimeout:       60 * time.Second,
		MaxHeaderBytes:    64 << 10,
		ConnContext:       withPeer,
		ErrorLog:          slog.NewLogLogger(s.config.Log.Handler(), slog.LevelDebug),
	}
	return listen.ServeHTTP(ctx, ln, server)
}

// ServeHTTP serves one request. Unknown paths and methods get a JSON error too.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("X-Content-Type-Options", "nosniff")
	if !s.checkAddr(w, r) {
		return
	}
	r = withCleanOriginPath(r)
	escaped := r.URL.EscapedPath()
	_, pattern := s.mux.Handler(r)
	isConsole := escaped == "/" || strings.HasPrefix(escaped+"/", "/console/")
	if pattern == "" {
		s.register.reportStray(r)
	}
	switch {
	case isConsole && s.config.Console != nil:
		s.config.Console.ServeHTTP(w, r)
	case path.Clean(escaped) != escaped: // the mux would redirect
		jsonapi.Reply(w, nil, jsonapi.Refuse(http.StatusNotFound, "no such path"))
	case pattern != "":
		s.mux.ServeHTTP(w, r)
	default:
		allowed := s.methods(r)
		if len(allowed) == 0 {
			jsonapi.Reply(w, nil, jsonapi.Refuse(http.StatusNotFound, "no such path"))
			return
		}
		w.Header().Set("Allow", strings.Join(allowed, ", "))
		jsonapi.Reply(w, nil, jsonapi.Refuse(http.StatusMethodNotAllowed, "no such method here: "+strings.Join(allowed, ", ")))
	}
}

// methods lists the methods that the request's path supports.
func (s *Server) methods(r *http.Request) (allowed []string) {
	probe := r.Clone(r.Context())
	for _, probe.Method = range []string{http.MethodGet, http.MethodPost, http.MethodPut, http.MethodDelete} {
		if _, pattern := s.mux.Handler(probe); pattern != "" {
			allowed = append(allowed, probe.Method)
		}
	}
	return allowed
}

// checkAddr enforces Access.From. If it returns false, it has sent the refusal.
func (s *Server) checkAddr(w http.ResponseWriter, r *http.Request) bool {
	err := s.guard.checkAddr(r)
	if err == nil {
		return true
	}
	s.register.reportBlocked(r, err)
	jsonapi.Reply(w, nil, err)
	return false
}

// SRS returns the handler of SRS's own HTTP API and web console.
func (s *Server) SRS() http.Handler { return s.srs }

// Versions serves /api/v1/versions in SRS's format.
func (s *Server) Versions() http.Handler { return srsapi.Versions(s.config.Version, s.features) }

func (s *Server) features() []string { return s.config.Kinds.Fleet().Features() }

// Peers returns the part that asks the other peers and answers them.
func (s *Server) Peers() *peers.Group { return s.peers }

// Monitor returns the part that judges the health of streams.
func (s *Server) Monitor() *quality.Monitor { return s.monitor }

// SetAccess replaces the access rules.
func (s *Server) SetAccess(a Access) {
	s.guard.rules.Store(&a)
	s.srsGuard.rules.Store(new(a.atSRSAPI()))
}

// SetLimits replaces Config.Limits.
func (s *Server) SetLimits(l lb.Limits) { s.limits.Store(&l) }

// SetOriginRules replaces the rules for registrations.
func (s *Server) SetOriginRules(rules registration.Rules) { s.register.registrar.SetRules(rules) }

// Admits reports whether the access rules of the API would allow a request.
func (s *Server) Admits(r *http.Request) bool {
	rules := s.guard.rules.Load()
	_, err := rules.admit(r)
	return err == nil && rules.allowsAddr(r)
}

// HeartbeatBlock returns the section of srs.conf that registers an origin at this peer.
func (s *Server) HeartbeatBlock() string { return s.register.heartbeatBlock() }

// Refused returns the refused registrations of all peers that answer.
func (s *Server) Refused(ctx context.Context) []client.RefusedRegistration {
	return s.peers.Problems(ctx).Refused
}

// IsHealthChecked reports whether a load balancer seems to poll /readyz.
func (s *Server) IsHealthChecked() bool { return s.health.isChecked() }

// Drain makes /readyz fail until undo is called.
func (s *Server) Drain() (undo func()) { return s.health.drain() }

// CloseEventStreams ends all event streams for a hot restart.
func (s *Server) CloseEventStreams() { s.events.closeStreams() }
