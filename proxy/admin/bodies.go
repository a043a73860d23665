package admin

import (
	"srsx/proxy/admin/doctor"
	"srsx/proxy/admin/peers"
	"srsx/proxy/session/sessions"
)

// Small requests, and the responses that handlers build as maps. TestResponsesMatchTheOpenAPIFile holds them against real ones.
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
		Alone     bool   `json:"alone,omitempty"`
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
