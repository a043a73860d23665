package admin

import (
	"srsx/proxy/admin/client"
	"srsx/proxy/admin/doctor"
	"srsx/proxy/admin/peers"
	"srsx/proxy/session/sessions"
)

// Small requests, and the responses that handlers build as maps. TestResponsesMatchTheOpenAPIFile holds them against real ones.
type (
	none      struct{}
	freshness struct {
		Freshness *client.Freshness `json:"freshness,omitempty"` // how current this peer's state is
	}
	process struct {
		PID string `json:"pid"` // the peer's process id
	}
	serverIdentity struct {
		process
		Server  string `json:"server"`  // always srsx
		Service string `json:"service"` // always srsx
	}
	versions struct {
		Name     string   `json:"name"`     // always srsx
		Version  string   `json:"version"`  // the peer's release, in full
		Major    int      `json:"major"`    // the first number of the release
		Minor    int      `json:"minor"`    // the second number of the release
		Revision int      `json:"revision"` // the third number of the release
		Features []string `json:"features"` // tells an edge which addresses and logins the origins take
	}
	readiness struct {
		Ready bool `json:"ready"` // always true; a peer that is not ready answers 503
	}
	diagnosis struct {
		Findings  []doctor.Finding `json:"findings"`            // the results of the checks
		Heartbeat string           `json:"heartbeat,omitempty"` // while there is no origin, the section of srs.conf that registers one
	}
	permission struct {
		Write bool `json:"write"` // the caller may change things
	}
	refusedList struct {
		Refused   []client.RefusedRegistration `json:"refused"`   // the heartbeats that were refused in the last two minutes
		Heartbeat string                       `json:"heartbeat"` // the section of srs.conf that registers an origin at this peer
	}
	originList struct {
		freshness
		Total   int          `json:"total"`   // the number of entries on all pages
		Alive   int          `json:"alive"`   // the number of origins that are not down, on all pages
		Origins []originView `json:"origins"` // the origins on this page
	}
	originCheck struct {
		Problem   string   `json:"problem"`   // what is wrong; empty if it answers and is registered
		Published []string `json:"published"` // the streams in the origin's own list, as [vhost/]app/name
	}
	weightRequest struct {
		Weight uint32 `json:"weight"` // the origin's share of the load, relative to the others: 0 to 10000, and normally 100
	}
	clientList struct {
		Total   int            `json:"total"`   // the number of such clients
		Clients []peers.Client `json:"clients"` // up to 1000 of the clients
		Silent  []string       `json:"silent"`  // the peers that did not answer, and whose part is missing
	}
	cutList struct {
		clientList
		Pending int `json:"pending"` // the number of clients that are still there, or have had no media since they left
	}
	drainPlan struct {
		Origin     string         `json:"origin"`           // the origin's id
		OriginName string         `json:"origin_name"`      // the origin's name for people
		Total      int            `json:"total"`            // the number of its streams
		Takers     map[string]int `json:"takers"`           // how many streams each other origin would get, by its id
		Homeless   int            `json:"homeless"`         // the number of listed streams that would stay
		Streams    []shiftView    `json:"streams"`          // what would happen to each stream, for up to 10000
		CannotMove clientList     `json:"cannot_move"`      // the clients that could not follow their streams
		Caveat     string         `json:"caveat,omitempty"` // what no plan can know
	}
	rebalanceRequest struct {
		MaxMoves int `json:"max_moves"` // the most moves to make; 0 means 10000
	}
	placementList struct {
		freshness
		Total      int             `json:"total"`      // the number of entries on all pages
		Placements []placementView `json:"placements"` // the placements on this page
	}
	explanation struct {
		Stream     string          `json:"stream"`     // vhost/app/name, with percent escapes
		Display    string          `json:"display"`    // the stream's name for people, without the default vhost
		Protocol   string          `json:"protocol"`   // the protocol that the origin must serve
		Rule       string          `json:"rule"`       // the pattern of the placement rule that matches; empty: none
		Pool       string          `json:"pool"`       // the label that this rule requires; empty: all origins
		Candidates []candidateView `json:"candidates"` // how each origin compares
		Placed     *placementView  `json:"placed"`     // the current placement; null: none
		Summary    string          `json:"summary"`    // the explanation, for people
		Do         string          `json:"do"`         // the next step if a session would fail; else empty
	}
	streamHistory struct {
		Stream string      `json:"stream"` // vhost/app/name, with percent escapes
		Events []eventView `json:"events"` // its events, oldest first
	}
	moveRequest struct {
		Origin string `json:"origin"` // the id or the name of the origin that is to get the stream
	}
	sessionList struct {
		Total    int             `json:"total"`    // the number of entries on all pages
		Sessions []peers.Session `json:"sessions"` // the sessions on this page
		Silent   []string        `json:"silent"`   // the peers that did not answer, and whose part is missing
	}
	peerTraffic struct {
		Name     string `json:"name"`     // the peer's name
		Sessions int    `json:"sessions"` // the number of its sessions
		In       int64  `json:"in"`       // from publishers, in bytes a second
		Out      int64  `json:"out"`      // to viewers and edges, in bytes a second
	}
	trafficList struct {
		Peers    []peerTraffic `json:"peers"`    // the traffic of each peer
		Streams  []trafficView `json:"streams"`  // the streams on this page, the busiest first
		Silent   []string      `json:"silent"`   // the peers that did not answer, and whose part is missing
		Unlisted int           `json:"unlisted"` // about how many streams are not on this page
	}
	trafficHistory struct {
		Step   float64         `json:"step"`   // the seconds that each rate covers
		Rates  []sessions.Rate `json:"rates"`  // the traffic of all peers for up to 15 minutes, oldest first
		Silent []string        `json:"silent"` // the peers that did not answer, and whose part is missing
	}
	pullList struct {
		Total   int        `json:"total"`   // the number of entries on all pages
		Streams []pullView `json:"streams"` // the pulls on this page
	}
	streamKeyList struct {
		freshness
		Total int                `json:"total"` // the number of entries on all pages
		Keys  []client.StreamKey `json:"keys"`  // the keys on this page, ordered by stream
	}
	channelList struct {
		freshness
		Total    int              `json:"total"`    // the number of entries on all pages
		Channels []client.Channel `json:"channels"` // the channels on this page, ordered by name
	}
	configVersionList struct {
		Versions []client.ConfigVersion `json:"versions"` // the versions that are kept, the newest first
	}
	peerConfigList struct {
		Peers []client.PeerConfig `json:"peers"` // the state of each peer's configuration
	}
	memberList struct {
		Members []client.Member `json:"members"` // the peers, and the edges with a token
	}
	leaderStatus struct {
		Leader    string `json:"leader"`              // the leader's name; empty: none is known
		Undecided string `json:"undecided,omitempty"` // why no stream can be placed now
		Do        string `json:"do,omitempty"`        // the next step while no stream can be placed
		Alone     bool   `json:"alone,omitempty"`     // the peer still serves its own encoders
	}
	joinRequest struct {
		Addrs []string `json:"addrs"` // gossip addresses of other peers, each as host[:port]
	}
	nodeRequest struct {
		Node string `json:"node"` // a peer's name
	}
	raftPeerList struct {
		freshness
		Peers []client.RaftServer `json:"peers"` // the members of Raft
	}
	clusterKeyList struct {
		Keys []client.KeyStatus `json:"keys"` // the cluster's keys, without their secrets
	}
	clusterKeyRequest struct {
		Key string `json:"key"` // the new key, in base64
	}
)
