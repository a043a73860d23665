package admin

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"path"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"srsx/proxy/transport/listen"
)

// NewServer returns a server, which needs [Server.Run].
func NewServer(config Config) *Server {
	s := newServer(config)
	s.routes()
	return s
}

func (s *Server) routes() {
	guarded := s.guarded
	cluster := s.guardedCluster
	s.mux.Handle("POST /api/v1/srs/register", action(s.serveRegistration))
	s.mux.Handle("POST /api/v1/srs/register/{token}", action(s.serveRegistration))
	s.mux.Handle("POST /api/v1/srs/hooks", action(s.serveHook))
	s.mux.Handle("POST /api/v1/srs/hooks/{token}", action(s.serveHook))
	s.mux.Handle("GET /api/v1/versions", s.Versions())
	s.mux.Handle("POST /api/v1/versions", s.Versions())
	s.mux.Handle("GET /livez", action(s.livez))
	s.mux.Handle("GET /readyz", action(s.readyz))
	s.mux.Handle("GET /metrics", promhttp.HandlerFor(s.config.Gatherer, promhttp.HandlerOpts{}))

	s.mux.Handle("GET /api/v1/origins", guarded(s.orConsistent(s.listOrigins)))
	s.mux.Handle("GET /api/v1/origins/{id}", guarded(s.orConsistent(s.onOrigin(s.getOrigin))))
	s.mux.Handle("GET /api/v1/origins/{id}/plan", guarded(s.onOrigin(s.planDrain)))
	s.mux.Handle("GET /api/v1/origins/{id}/check", guarded(s.onOrigin(s.checkOrigin)))
	s.mux.Handle("PUT /api/v1/origins/{id}/{verb}", guarded(s.onOrigin(s.changeOrigin)))
	s.mux.Handle("DELETE /api/v1/origins/{id}", guarded(s.onOrigin(s.removeOrigin)))
	s.mux.Handle("GET /api/v1/registrations/refused", guarded(s.listRefused))
	s.mux.Handle("GET /api/v1/placements", guarded(s.orConsistent(s.listPlacements)))
	s.mux.Handle("GET /api/v1/placements/{vhost}/{app}/{name}", guarded(s.orConsistent(s.getPlacement)))
	s.mux.Handle("GET /api/v1/placements/{vhost}/{app}/{name}/explain", guarded(s.explain))
	s.mux.Handle("GET /api/v1/placements/{vhost}/{app}/{name}/history", guarded(s.history))
	s.mux.Handle("DELETE /api/v1/placements/{vhost}/{app}/{name}", guarded(s.forget))
	s.mux.Handle("PUT /api/v1/placements/{vhost}/{app}/{name}", guarded(s.move))
	s.mux.Handle("GET /api/v1/sessions", guarded(s.listSessions))
	s.mux.Handle("DELETE /api/v1/sessions/{id}", guarded(s.kick))
	s.mux.Handle("POST /api/v1/sign", guarded(s.sign))
	s.mux.Handle("GET /api/v1/pulls", guarded(s.pulls))
	s.mux.Handle("GET /api/v1/access", guarded(s.checkAccess))
	s.mux.Handle("GET /api/v1/traffic", guarded(s.traffic))
	s.mux.Handle("GET /api/v1/traffic/history", guarded(s.trafficHistory))
	s.mux.Handle("GET /api/v1/members", guarded(s.members))
	s.mux.Handle("GET /api/v1/status/leader", guarded(s.leader))
	s.mux.Handle("GET /api/v1/events", s.guard(s.serveEvents))
	s.mux.Handle("GET /api/v1/doctor", guarded(s.examine))
	s.mux.Handle("GET /api/v1/debug", s.guard(s.debug))

	s.mux.Handle("POST /api/v1/cluster/join", cluster(s.join))
	s.mux.Handle("POST /api/v1/cluster/leave", cluster(s.leave))
	s.mux.Handle("POST /api/v1/cluster/force-leave", cluster(s.forceLeave))
	s.mux.Handle("GET /api/v1/raft/peers", cluster(s.raftPeers))
	s.mux.Handle("DELETE /api/v1/raft/peers/{name}", cluster(s.removePeer))
	s.mux.Handle("POST /api/v1/raft/transfer-leader", cluster(s.transferLeader))
	s.mux.Handle("GET "+snapshotPath, s.guardSnapshot(s.saveSnapshot))
	s.mux.Handle("PUT "+snapshotPath, s.guardSnapshot(s.restoreSnapshot))
	s.mux.Handle("POST "+snapshotPath, s.guardSnapshot(s.learn))
	s.mux.Handle("GET /api/v1/keyring", cluster(s.keys))
	s.mux.Handle("POST /api/v1/keyring", cluster(s.installKey))
	s.mux.Handle("PUT /api/v1/keyring/{fingerprint}", cluster(s.useKey))
	s.mux.Handle("DELETE /api/v1/keyring/{fingerprint}", cluster(s.removeKey))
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
	escaped := r.URL.EscapedPath()
	_, pattern := s.mux.Handler(r)
	switch {
	case s.config.Console != nil && (escaped == "/" || strings.HasPrefix(escaped+"/", "/console/")):
		s.config.Console.ServeHTTP(w, r)
	case path.Clean(escaped) != escaped: // the mux would redirect
		reply(w, nil, refuse(http.StatusNotFound, "no such path"))
	case pattern != "":
		s.mux.ServeHTTP(w, r)
	default:
		allowed := s.methods(r)
		if len(allowed) == 0 {
			reply(w, nil, refuse(http.StatusNotFound, "no such path"))
			return
		}
		w.Header().Set("Allow", strings.Join(allowed, ", "))
		reply(w, nil, refuse(http.StatusMethodNotAllowed, "no such method here: "+strings.Join(allowed, ", ")))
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
