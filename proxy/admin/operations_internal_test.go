package admin

import (
	"srsx/lb"
	"srsx/proxy/admin/doctor"
	"srsx/proxy/admin/peers"
	"srsx/proxy/origin/discovery"
	"srsx/proxy/origin/registration"
	"srsx/proxy/session/sessions"
)

// operation is a row of the OpenAPI file. Its access and description come from docs/api.md.
type operation struct {
	route string // as in routes.go
	verb  string // for {verb} in the route
	id    string // the method's name in generated clients; never change it
	query string // names of queryParameters
	body  any    // a value of the request's type, or a media
	data  any    // a value of the type of the response's "data", or a media
	top   any    // a struct with the response's further fields
}

// media is the type of a body that is not described by a Go type.
type media string

// queryParameters has the JSON type of each.
var queryParameters = map[string]string{
	"start": "integer", "count": "integer", "seconds": "integer", "max_moves": "integer", "consistent": "boolean", "recent": "boolean",
	"trouble": "boolean", "foreign": "boolean", "note": "string",
	"prefix": "string", "origin": "string", "stream": "string", "peer": "string", "protocol": "string", "within": "string",
}

// Types for the bodies that handlers build as maps. TestResponsesMatchTheOpenAPIFile holds them against real ones.
type (
	none      struct{}
	freshness struct {
		Freshness *Freshness `json:"freshness,omitempty"`
	}
	process struct {
		PID string `json:"pid"`
	}
	serverIdentity struct {
		process
		Server  string `json:"server"`
		Service string `json:"service"`
	}
	versions struct {
		Name     string   `json:"name"`
		Version  string   `json:"version"`
		Major    int      `json:"major"`
		Minor    int      `json:"minor"`
		Revision int      `json:"revision"`
		Features []string `json:"features"`
	}
	readiness struct {
		Ready bool `json:"ready"`
	}
	diagnosis struct {
		Findings  []doctor.Finding `json:"findings"`
		Heartbeat string           `json:"heartbeat,omitempty"`
	}
	permission struct {
		Write bool `json:"write"`
	}
	refusedList struct {
		Refused   []RefusedRegistration `json:"refused"`
		Heartbeat string                `json:"heartbeat"`
	}
	originList struct {
		freshness
		Total   int          `json:"total"`
		Alive   int          `json:"alive"`
		Origins []originView `json:"origins"`
	}
	originCheck struct {
		Problem   string   `json:"problem"`
		Published []string `json:"published"`
	}
	weightRequest struct {
		Weight uint32 `json:"weight"`
	}
	clientList struct {
		Total   int            `json:"total"`
		Clients []peers.Client `json:"clients"`
		Silent  []string       `json:"silent"`
	}
	cutList struct {
		clientList
		Pending int `json:"pending"`
	}
	drainPlan struct {
		Origin     string         `json:"origin"`
		OriginName string         `json:"origin_name"`
		Total      int            `json:"total"`
		Takers     map[string]int `json:"takers"`
		Homeless   int            `json:"homeless"`
		Streams    []shiftView    `json:"streams"`
		CannotMove clientList     `json:"cannot_move"`
		Caveat     string         `json:"caveat,omitempty"`
	}
	rebalanceRequest struct {
		MaxMoves int `json:"max_moves"`
	}
	placementList struct {
		freshness
		Total      int             `json:"total"`
		Placements []placementView `json:"placements"`
	}
	explanation struct {
		Stream     string          `json:"stream"`
		Display    string          `json:"display"`
		Protocol   string          `json:"protocol"`
		Rule       string          `json:"rule"`
		Pool       string          `json:"pool"`
		Candidates []candidateView `json:"candidates"`
		Placed     *placementView  `json:"placed"`
		Summary    string          `json:"summary"`
		Do         string          `json:"do"`
	}
	streamHistory struct {
		Stream string      `json:"stream"`
		Events []eventView `json:"events"`
	}
	moveRequest struct {
		Origin string `json:"origin"`
	}
	sessionList struct {
		Total    int             `json:"total"`
		Sessions []peers.Session `json:"sessions"`
		Silent   []string        `json:"silent"`
	}
	peerTraffic struct {
		Name     string `json:"name"`
		Sessions int    `json:"sessions"`
		In       int64  `json:"in"`
		Out      int64  `json:"out"`
	}
	trafficList struct {
		Peers    []peerTraffic `json:"peers"`
		Streams  []trafficView `json:"streams"`
		Silent   []string      `json:"silent"`
		Unlisted int           `json:"unlisted"`
	}
	trafficHistory struct {
		Step   float64         `json:"step"`
		Rates  []sessions.Rate `json:"rates"`
		Silent []string        `json:"silent"`
	}
	pullList struct {
		Total   int        `json:"total"`
		Streams []pullView `json:"streams"`
	}
	streamKeyList struct {
		freshness
		Total int         `json:"total"`
		Keys  []StreamKey `json:"keys"`
	}
	channelList struct {
		freshness
		Total    int       `json:"total"`
		Channels []Channel `json:"channels"`
	}
	configVersionList struct {
		Versions []ConfigVersion `json:"versions"`
	}
	peerConfigList struct {
		Peers []PeerConfig `json:"peers"`
	}
	memberList struct {
		Members []Member `json:"members"`
	}
	leaderStatus struct {
		Leader    string `json:"leader"`
		Undecided string `json:"undecided,omitempty"`
		Do        string `json:"do,omitempty"`
	}
	joinRequest struct {
		Addrs []string `json:"addrs"`
	}
	nodeRequest struct {
		Node string `json:"node"`
	}
	raftPeerList struct {
		freshness
		Peers []RaftServer `json:"peers"`
	}
	clusterKeyList struct {
		Keys []KeyStatus `json:"keys"`
	}
	clusterKeyRequest struct {
		Key string `json:"key"`
	}
)

const placementRoute = "/api/v1/placements/{vhost}/{app}/{name}"

var operations = []operation{
	{route: "GET /livez", id: "checkLive"},
	{route: "GET /readyz", id: "checkReady", top: readiness{}},
	{route: "GET /metrics", id: "getMetrics", data: media("text/plain")},
	{route: "GET /api/v1/versions", id: "getVersions", data: versions{}, top: serverIdentity{}},
	{route: "POST /api/v1/versions", id: "postVersions", data: versions{}, top: serverIdentity{}},
	{route: "GET /api/v1/openapi.json", id: "getOpenAPI", data: media("application/json")},
	{route: "GET /api/v1/doctor", id: "runDoctor", data: diagnosis{}},
	{route: "GET /api/v1/debug", id: "getDebugBundle", query: "seconds", data: media("application/gzip")},
	{route: "GET /api/v1/access", id: "getAccess", data: permission{}},

	{route: "POST /api/v1/srs/register", id: "registerOrigin", body: registration.Heartbeat{}, top: process{}},
	{route: "POST /api/v1/srs/register/{token}", id: "registerOriginWithToken", body: registration.Heartbeat{}, top: process{}},
	{route: "POST /api/v1/srs/hooks", id: "reportHook", query: "origin", body: discovery.Callback{}},
	{route: "POST /api/v1/srs/hooks/{token}", id: "reportHookWithToken", query: "origin", body: discovery.Callback{}},
	{route: "GET /api/v1/registrations/refused", id: "listRefusedRegistrations", data: refusedList{}},
	{route: "GET /api/v1/origins", id: "listOrigins", query: "start count consistent", data: originList{}},
	{route: "GET /api/v1/origins/{id}", id: "getOrigin", query: "consistent", data: originView{}},
	{route: "GET /api/v1/origins/{id}/check", id: "checkOrigin", data: originCheck{}},
	{route: "GET /api/v1/origins/{id}/plan", id: "planDrain", query: "count", data: drainPlan{}},
	{route: "GET /api/v1/origins/{id}/cuts", id: "listCuts", query: "within", data: cutList{}},
	{route: "PUT /api/v1/origins/{id}/{verb}", verb: "drain", id: "drainOrigin", body: drainRequest{}},
	{route: "PUT /api/v1/origins/{id}/{verb}", verb: "ready", id: "readyOrigin", body: none{}},
	{route: "PUT /api/v1/origins/{id}/{verb}", verb: "weight", id: "setOriginWeight", body: weightRequest{}},
	{route: "DELETE /api/v1/origins/{id}", id: "removeOrigin"},

	{route: "GET /api/v1/capacity", id: "getCapacity", data: lb.Capacity{}},
	{route: "GET /api/v1/rebalance/plan", id: "planRebalance", query: "max_moves", data: lb.RebalancePlan{}},
	{route: "POST /api/v1/rebalance", id: "startRebalance", body: rebalanceRequest{}, data: lb.RebalancePlan{}},
	{route: "GET /api/v1/rebalance", id: "getRebalance", data: lb.Rebalance{}},
	{route: "DELETE /api/v1/rebalance", id: "cancelRebalance", data: lb.Rebalance{}},

	{route: "GET /api/v1/placements", id: "listPlacements", query: "prefix origin start count consistent", data: placementList{}},
	{route: "GET " + placementRoute, id: "getPlacement", query: "consistent", data: placementView{}},
	{route: "GET " + placementRoute + "/explain", id: "explainPlacement", query: "protocol", data: explanation{}},
	{route: "GET " + placementRoute + "/history", id: "getPlacementHistory", data: streamHistory{}},
	{route: "PUT " + placementRoute, id: "movePlacement", body: moveRequest{}},
	{route: "DELETE " + placementRoute, id: "forgetPlacement"},
	{route: "GET /api/v1/health/streams", id: "listStreamHealth", query: "trouble prefix start count", data: HealthList{}},
	{route: "GET /api/v1/health/streams/{vhost}/{app}/{name}", id: "inspectStream", data: HealthReport{}},
	{route: "GET /api/v1/sessions", id: "listSessions", query: "stream start count", data: sessionList{}},
	{route: "DELETE /api/v1/sessions/{id}", id: "kickSession", query: "peer"},
	{route: "GET /api/v1/traffic", id: "getTraffic", query: "start count", data: trafficList{}},
	{route: "GET /api/v1/traffic/history", id: "getTrafficHistory", data: trafficHistory{}},
	{route: "GET /api/v1/pulls", id: "listPulls", query: "start count", data: pullList{}},
	{route: "POST /api/v1/sign", id: "signStream", body: SignRequest{}, data: Signed{}},
	{route: "GET /api/v1/events", id: "followEvents", query: "recent", data: media("text/event-stream")},

	{route: "POST /api/v1/keys", id: "createKey", body: KeyRequest{}, data: CreatedKey{}},
	{route: "GET /api/v1/keys", id: "listKeys", query: "stream prefix note start count consistent", data: streamKeyList{}},
	{route: "GET /api/v1/keys/{id}", id: "getKey", data: StreamKey{}},
	{route: "DELETE /api/v1/keys/{id}", id: "revokeKey"},
	{route: "POST /api/v1/locks/open", id: "openStream", body: OpenRequest{}},
	{route: "POST /api/v1/locks/open-unused", id: "openUnusedLocks", body: UnusedLocksRequest{}, data: UnusedLocks{}},
	{route: "POST /api/v1/preview", id: "previewStream", body: PreviewRequest{}, data: Preview{}},
	{route: "POST /api/v1/access/explain", id: "explainAccess", body: AccessQuestion{}, data: AccessDecision{}},

	{route: "GET /api/v1/channels", id: "listChannels", query: "start count", data: channelList{}},
	{route: "GET /api/v1/channels/{vhost}/{app}/{name}", id: "getChannel", data: Channel{}},
	{route: "PUT /api/v1/channels/{vhost}/{app}/{name}/input", id: "switchChannel", body: SwitchRequest{}, data: Channel{}},

	{route: "GET /api/v1/config", id: "getConfig", data: EffectiveConfig{}},
	{route: "PUT /api/v1/config", id: "applyConfig", body: ConfigRequest{}, data: ConfigChange{}},
	{route: "POST /api/v1/config/diff", id: "diffConfig", body: ConfigRequest{}, data: ConfigChange{}},
	{route: "GET /api/v1/config/versions", id: "listConfigVersions", data: configVersionList{}},
	{route: "GET /api/v1/config/versions/{version}", id: "getConfigVersion", data: ConfigVersion{}},
	{route: "GET /api/v1/config/peers", id: "listPeerConfigs", data: peerConfigList{}},
	{route: "POST /api/v1/reload", id: "reload", body: none{}, data: Reloaded{}},

	{route: "GET /api/v1/members", id: "listMembers", data: memberList{}},
	{route: "GET /api/v1/status/leader", id: "getLeader", data: leaderStatus{}},
	{route: "POST /api/v1/cluster/join", id: "joinCluster", body: joinRequest{}},
	{route: "POST /api/v1/cluster/leave", id: "leaveCluster", body: none{}},
	{route: "POST /api/v1/cluster/force-leave", id: "forceLeave", body: nodeRequest{}},
	{route: "GET /api/v1/raft/peers", id: "listRaftPeers", data: raftPeerList{}},
	{route: "DELETE /api/v1/raft/peers/{name}", id: "removeRaftPeer"},
	{route: "POST /api/v1/raft/transfer-leader", id: "transferLeader", body: nodeRequest{}},
	{route: "GET /api/v1/snapshot", id: "saveSnapshot", data: media(snapshotType)},
	{route: "PUT /api/v1/snapshot", id: "restoreSnapshot", query: "foreign", body: media(snapshotType)},
	{route: "POST /api/v1/snapshot", id: "mergeSnapshot", query: "foreign", body: media(snapshotType), data: Learnt{}},
	{route: "GET /api/v1/keyring", id: "listClusterKeys", data: clusterKeyList{}},
	{route: "POST /api/v1/keyring", id: "installClusterKey", body: clusterKeyRequest{}},
	{route: "PUT /api/v1/keyring/{fingerprint}", id: "useClusterKey", body: none{}},
	{route: "DELETE /api/v1/keyring/{fingerprint}", id: "removeClusterKey"},
}

// requiredFields lists what a request must have, by the name of its schema.
var requiredFields = map[string][]string{
	"KeyRequest": {"stream"}, "OpenRequest": {"stream"}, "PreviewRequest": {"stream"}, "SignRequest": {"stream"}, "MoveRequest": {"origin"},
	"WeightRequest": {"weight"}, "JoinRequest": {"addrs"}, "ClusterKeyRequest": {"key"}, "Callback": {"action"},
	"SwitchRequest": {"input"},
}
