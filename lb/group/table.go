package group

// Name identifies a call. Peers of two releases read it, so it never changes, and its question and
// answer may only gain fields.
type Name string

// All calls between peers, by the package that has their types and handlers. A new call needs one line here.
const (
	// lb/replicated, to the leader.
	Place         Name = "place"          // choose origins for new streams
	Explain       Name = "explain"        // why a stream is, or would be, on its origin
	Register      Name = "register"       // a new or changed origin
	PlanDrain     Name = "plan-drain"     // where an origin's streams would go
	Endings       Name = "endings"        // the placements that have ended lately
	Moves         Name = "moves"          // start the copies and moves that publishers need
	FixedStreams  Name = "fixed-streams"  // these streams have got a session that cannot move
	Capacity      Name = "capacity"       // the load of all origins
	Rebalance     Name = "rebalance"      // plan or start a rebalance
	Progress      Name = "progress"       // read or cancel the rebalance
	SessionReport Name = "session-report" // this peer lives; the heartbeats and failures that it has seen
	Seats         Name = "seats"          // the players that this peer has at limited origins, and those that wait
	LoadReport    Name = "load-report"    // what this peer's sessions carry

	// lb/replicated, to the voters.
	ConfirmProbe Name = "confirm-probe" // is this origin alive, or dead?

	// lb/locate.
	EdgeNews Name = "edge-news" // the reports of some edges
	EdgeLoad Name = "edge-load" // your report, if you are an edge

	// proxy/admin/peers.
	Traffic      Name = "traffic"       // the busiest streams
	Rates        Name = "rates"         // the history of the traffic
	Sessions     Name = "sessions"      // the oldest sessions
	Kick         Name = "kick"          // end a session
	Usage        Name = "usage"         // the number of sessions of some streams
	Publisher    Name = "publisher"     // the age of a stream's publisher
	Relayed      Name = "relayed"       // which of these streams are published through this peer
	Evict        Name = "evict"         // end a silent publisher for a new one
	FixedClients Name = "fixed-clients" // the clients that a drain would cut
	CutClients   Name = "cut-clients"   // the clients that a drain has cut
	HasKey       Name = "has-key"       // is this change of the stream keys saved?
	Problems     Name = "problems"      // refused registrations, and findings for the doctor
	Health       Name = "health"        // what this peer has measured of some streams

	// proxy/gate/access.
	Visits    Name = "visits"     // these clients may reconnect with an expired address
	FindVisit Name = "find-visit" // may this one?
	HasToken  Name = "has-token"  // is the API token of a preview still valid?

	// proxy/gate/show.
	KnowsShows Name = "knows-shows" // hear of a row; a peer of 0.7.0 names its shows only if all others answer this

	// proxy/gate.
	NextShow   Name = "next-show"    // check your viewers of a stream again; edges with a token answer it too
	ShowsOnAir Name = "shows-on-air" // the latest shows of these streams, and which of them your encoders send
	EndShow    Name = "end-show"     // disconnect the encoder of a stream

	// proxy/admin, for a new edge.
	AsUpstream Name = "as-upstream" // your entry in its -upstream

	// proxy/edgelink, between peers.
	LinkedEdges Name = "linked-edges"  // the edges with a token that are linked to this peer
	RelayToEdge Name = "relay-to-edge" // pass a question on to one of them

	// proxy/edgelink, from such an edge to its peer.
	EdgeAdmit  Name = "edge-admit"   // may this client come in?
	EdgeKey    Name = "edge-key"     // which stream does this key stand for?
	EdgeLeft   Name = "edge-left"    // these viewers have left
	EdgeLags   Name = "edge-lags"    // viewers of these streams are behind
	EdgeHandIn Name = "edge-hand-in" // its report for lb/locate
	EdgeLocate Name = "edge-locate"  // the best edges for a viewer
	EdgeSync   Name = "edge-sync"    // the edge lives; what is guarded, and which grants have ended?

	// proxy/origin/health.
	Refusal Name = "refusal" // an origin has refused an encoder, or has accepted one after refusals

	// proxy/origin/static.
	Claims Name = "claims" // the static origins of this peer's configuration

	// proxy/http/hls/continuity.
	Playlist Name = "playlist" // the numbering of a playlist

	// proxy/webrtc/relay.
	FindTicket  Name = "find-ticket"  // the session that has a ufrag
	ClientUfrag Name = "client-ufrag" // the client's ufrag after an ICE restart
	EndWebRTC   Name = "end-webrtc"   // a session has ended
	KickWebRTC  Name = "kick-webrtc"  // an operator has ended a publisher

	// proxy/channel/control.
	ChannelReport  Name = "channel-report"  // to the leader: the channels that this peer can run
	ChannelStatus  Name = "channel-status"  // describe some channels
	ChannelInput   Name = "channel-input"   // which input does an operator mean?
	ChannelWatched Name = "channel-watched" // these channels have viewers
	ChannelStart   Name = "channel-start"   // a viewer waits for this channel
	ChannelTry     Name = "channel-try"     // an operator waits for this channel
	ChannelRelease Name = "channel-release" // hand a channel over
	ChannelEvents  Name = "channel-events"  // switches, for the stream of events

	// cmd/srsx/reconfig.
	ConfigStatus Name = "config-status" // the configuration in force
	ConfigCheck  Name = "config-check"  // could this peer apply a configuration?
)
