package admin

import (
	"net/http"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"srsx/proxy/admin/jsonapi"
	"srsx/proxy/origin/registration"
	"srsx/proxy/session/streamkey"
)

// routes gives each path to the part that serves it. docs/api.md has a row for each.
func (s *Server) routes() {
	c := s.config
	state := sharedState{c.Shared, c.Backups, c.Log}
	configs := configAPI{c.Configuration}
	channels := channelsAPI{c.Channels, state}
	hooks := &hooksAPI{
		senders: registration.NewSenders(s.register.registrar, s.finder),
		finder:  s.finder, names: s.names, guard: s.guard, log: c.Log, rates: newRates(),
	}
	drains := &drainsAPI{c.Balancer, s.peers, s.names, s.views, s.finder, c.Kinds.Of}
	origins := &originsAPI{c.Balancer, state, drains, s.finder, c.Kinds.Of, c.Probe}
	placements := &placementsAPI{c.Balancer, state, s.peers, s.names, s.views}
	explainer := &explainAPI{c.Balancer, c.Sessions, s.limits.Load, s.peers, s.names, s.views}
	capacity := &capacityAPI{c.Balancer, s.names}
	sessions := &sessionsAPI{s.peers, s.names, c.Pulls}
	streamHealth := streamHealthAPI{s.monitor}
	keys := &keysAPI{streamkey.NewIssuer(c.Store), c.SiteAt, c.ClientRules, state, s.peers}
	cluster := &clusterAPI{c.Cluster, state, c.Members, c.Leader, c.Sessions.Decisive}
	doctor := &doctorAPI{s.diagnose, c.Balancer, c.Sessions, s.peers, s.names, s.register.heartbeatBlock, c.Channels}
	debugCalls := map[string]jsonapi.Action{"members.json": cluster.listMembers, "origins.json": origins.list, "doctor.json": doctor.examine}
	debug := &debugAPI{c.Balancer, state, c.Gatherer, debugCalls, c.DebugFiles}

	guarded := s.guard.action
	onOrigin := s.names.onOrigin
	raft := func(do jsonapi.Action) http.Handler { return guarded(cluster.needsRaft(do)) }

	s.mux.Handle("POST /api/v1/srs/register", jsonapi.Action(s.register.serve))
	s.mux.Handle("POST /api/v1/srs/register/{token}", jsonapi.Action(s.register.serve))
	s.mux.Handle("POST /api/v1/srs/hooks", jsonapi.Action(hooks.serve))
	s.mux.Handle("POST /api/v1/srs/hooks/{token}", jsonapi.Action(hooks.serve))
	s.mux.Handle("GET /api/v1/versions", s.Versions())
	s.mux.Handle("POST /api/v1/versions", s.Versions())
	s.mux.Handle("GET /api/v1/openapi.json", http.HandlerFunc(serveOpenAPI))
	s.mux.Handle("GET /livez", jsonapi.Action(s.health.livez))
	s.mux.Handle("GET /readyz", jsonapi.Action(s.health.readyz))
	s.mux.Handle("GET /metrics", promhttp.HandlerFor(c.Gatherer, promhttp.HandlerOpts{}))

	s.mux.Handle("GET /api/v1/origins", guarded(state.orConsistent(origins.list)))
	s.mux.Handle("GET /api/v1/origins/{id}", guarded(state.orConsistent(onOrigin(origins.get))))
	s.mux.Handle("GET /api/v1/origins/{id}/plan", guarded(onOrigin(drains.plan)))
	s.mux.Handle("GET /api/v1/origins/{id}/cuts", guarded(onOrigin(drains.cuts)))
	s.mux.Handle("GET /api/v1/origins/{id}/check", guarded(onOrigin(origins.check)))
	s.mux.Handle("PUT /api/v1/origins/{id}/{verb}", guarded(onOrigin(origins.change)))
	s.mux.Handle("DELETE /api/v1/origins/{id}", guarded(onOrigin(origins.remove)))
	s.mux.Handle("GET /api/v1/registrations/refused", guarded(s.register.listRefused))
	s.mux.Handle("GET /api/v1/capacity", guarded(capacity.get))
	s.mux.Handle("GET /api/v1/rebalance/plan", guarded(capacity.planRebalance))
	s.mux.Handle("POST /api/v1/rebalance", guarded(capacity.startRebalance))
	s.mux.Handle("GET /api/v1/rebalance", guarded(capacity.getRebalance))
	s.mux.Handle("DELETE /api/v1/rebalance", guarded(capacity.cancelRebalance))
	s.mux.Handle("GET /api/v1/placements", guarded(state.orConsistent(placements.list)))
	s.mux.Handle("GET /api/v1/placements/{vhost}/{app}/{name}", guarded(state.orConsistent(placements.get)))
	s.mux.Handle("GET /api/v1/placements/{vhost}/{app}/{name}/explain", guarded(explainer.explain))
	s.mux.Handle("GET /api/v1/placements/{vhost}/{app}/{name}/history", guarded(placements.history))
	s.mux.Handle("DELETE /api/v1/placements/{vhost}/{app}/{name}", guarded(placements.forget))
	s.mux.Handle("PUT /api/v1/placements/{vhost}/{app}/{name}", guarded(placements.move))
	s.mux.Handle("GET /api/v1/health/streams", guarded(streamHealth.list))
	s.mux.Handle("GET /api/v1/health/streams/{vhost}/{app}/{name}", guarded(streamHealth.inspect))
	s.mux.Handle("GET /api/v1/sessions", guarded(sessions.list))
	s.mux.Handle("DELETE /api/v1/sessions/{id}", guarded(sessions.kick))
	s.mux.Handle("POST /api/v1/sign", guarded(c.Sign.serve))
	s.mux.Handle("POST /api/v1/preview", guarded(keys.preview))
	s.mux.Handle("GET /api/v1/keys", guarded(state.orConsistent(keys.list)))
	s.mux.Handle("POST /api/v1/keys", guarded(keys.create))
	s.mux.Handle("GET /api/v1/keys/{id}", guarded(keys.get))
	s.mux.Handle("DELETE /api/v1/keys/{id}", guarded(keys.revoke))
	s.mux.Handle("POST /api/v1/locks/open", guarded(keys.open))
	s.mux.Handle("POST /api/v1/locks/open-unused", guarded(keys.openUnused))
	s.mux.Handle("GET /api/v1/pulls", guarded(sessions.listPulls))
	s.mux.Handle("GET /api/v1/access", guarded(s.guard.checkAccess))
	s.mux.Handle("POST /api/v1/access/explain", guarded(keys.explain))
	s.mux.Handle("GET /api/v1/traffic", guarded(sessions.traffic))
	s.mux.Handle("GET /api/v1/traffic/history", guarded(sessions.trafficHistory))
	s.mux.Handle("GET /api/v1/members", guarded(cluster.listMembers))
	s.mux.Handle("GET /api/v1/status/leader", guarded(cluster.getLeader))
	s.mux.Handle("GET /api/v1/events", s.guard.handler(whileGranted(c.ClientRules, s.events.serve)))
	s.mux.Handle("GET /api/v1/doctor", guarded(doctor.examine))
	s.mux.Handle("GET /api/v1/debug", s.guard.handler(debug.serve))

	s.mux.Handle("GET /api/v1/channels", guarded(channels.list))
	s.mux.Handle("GET /api/v1/channels/{vhost}/{app}/{name}", guarded(channels.get))
	s.mux.Handle("PUT /api/v1/channels/{vhost}/{app}/{name}/input", guarded(channels.switchInput))

	s.mux.Handle("GET /api/v1/config", guarded(configs.show))
	s.mux.Handle("PUT /api/v1/config", guarded(configs.apply))
	s.mux.Handle("POST /api/v1/config/diff", guarded(configs.diff))
	s.mux.Handle("GET /api/v1/config/versions", guarded(configs.history))
	s.mux.Handle("GET /api/v1/config/versions/{version}", guarded(configs.version))
	s.mux.Handle("GET /api/v1/config/peers", guarded(configs.peers))
	s.mux.Handle("POST /api/v1/reload", guarded(configs.reload))

	s.mux.Handle("POST /api/v1/cluster/join", raft(cluster.join))
	s.mux.Handle("POST /api/v1/cluster/leave", raft(cluster.leave))
	s.mux.Handle("POST /api/v1/cluster/force-leave", guarded(cluster.forceLeave))
	s.mux.Handle("GET /api/v1/raft/peers", raft(cluster.raftPeers))
	s.mux.Handle("DELETE /api/v1/raft/peers/{name}", raft(cluster.removePeer))
	s.mux.Handle("POST /api/v1/raft/transfer-leader", raft(cluster.transferLeader))
	s.mux.Handle("GET "+snapshotPath, s.guard.handler(state.transfer(state.saveSnapshot)))
	s.mux.Handle("PUT "+snapshotPath, s.guard.handler(state.transfer(state.restoreSnapshot)))
	s.mux.Handle("POST "+snapshotPath, s.guard.handler(state.transfer(state.learn)))
	s.mux.Handle("GET /api/v1/keyring", raft(cluster.keys))
	s.mux.Handle("POST /api/v1/keyring", raft(cluster.installKey))
	s.mux.Handle("PUT /api/v1/keyring/{fingerprint}", raft(cluster.useKey))
	s.mux.Handle("DELETE /api/v1/keyring/{fingerprint}", raft(cluster.removeKey))
}
