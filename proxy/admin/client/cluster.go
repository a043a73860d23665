package client

import (
	"encoding/json"
	"time"

	"srsx/lb"
	"srsx/proxy/apiview"
)

// Member is one peer of the cluster.
type Member struct {
	Name     string `json:"name"`             // the peer's name
	Addr     string `json:"addr"`             // its address as the other peers know it
	System   string `json:"system,omitempty"` // host:port of its system API, where known
	Gossip   string `json:"-"`                // host:port, in a cluster
	State    string `json:"state"`            // whether it runs, such as alive, failed or left
	Role     string `json:"role"`             // leader, voter, non-voter; outside for an edge with a token
	Version  string `json:"version"`          // its release
	Leader   bool   `json:"leader"`           // it leads the cluster
	Streams  int    `json:"streams"`          // the number of streams that it has sessions on
	Sessions int    `json:"sessions"`         // the number of its sessions
	Insecure bool   `json:"insecure"`         // reachable from elsewhere without tokens
	// Serves is its -role: proxy, edge or both. It is empty if the peer is silent.
	Serves string `json:"serves,omitempty"`
}

// Pull is a stream that this peer fetches once for all its viewers.
type Pull struct {
	Stream   string      `json:"stream"`    // vhost/app/name, with percent escapes
	Kind     string      `json:"kind"`      // the format that is fetched, such as flv, ts or webrtc
	From     lb.OriginID `json:"from"`      // the id of the origin or peer that it comes from
	Viewers  int         `json:"viewers"`   // the number of its viewers
	HitRatio float64     `json:"hit_ratio"` // the share of viewers that needed no new fetch, from 0 to 1
	Buffer   int64       `json:"buffer"`    // bytes buffered for new viewers
	Started  time.Time   `json:"started"`   // when the pull began
}

// Learnt is the result of merging a snapshot.
type Learnt struct {
	Changes   int `json:"changes"`   // the number of changes made to the state
	Conflicts int `json:"conflicts"` // the number of streams that the snapshot places elsewhere; they do not move
}

// RaftServer is one member of Raft.
type RaftServer struct {
	Name   string `json:"name"`   // the peer's name; empty: not known to gossip
	ID     string `json:"id"`     // its id in Raft
	Addr   string `json:"addr"`   // host:port of its cluster port
	Voter  bool   `json:"voter"`  // it counts for the majority
	Leader bool   `json:"leader"` // it leads the cluster
}

// KeyStatus counts the peers that have a cluster key.
type KeyStatus struct {
	Fingerprint string `json:"fingerprint"` // identifies the key, and is no secret
	Primary     int    `json:"primary"`     // the number of peers that encrypt with it
	Peers       int    `json:"peers"`       // the number of peers that accept it
	Total       int    `json:"total"`       // the number of peers that were asked
}

// Freshness describes how current a peer's copy of the state is.
type Freshness struct {
	Applied     uint64        `json:"applied"`         // the index of the last log entry that the peer has applied
	LastContact time.Duration `json:"last_contact_ms"` // the time since the leader was heard, in milliseconds as JSON; 0 on the leader
	Stale       bool          `json:"stale"`           // no leader is reachable, so the copy may be behind
}

// MarshalJSON writes LastContact in milliseconds.
func (f Freshness) MarshalJSON() ([]byte, error) {
	return json.Marshal(map[string]any{"applied": f.Applied, "last_contact_ms": f.LastContact.Milliseconds(), "stale": f.Stale})
}

// UnmarshalJSON reads LastContact in milliseconds.
func (f *Freshness) UnmarshalJSON(text []byte) error {
	type plain Freshness
	var read plain
	if err := json.Unmarshal(text, &read); err != nil {
		return err
	}
	read.LastContact *= time.Millisecond //nolint:durationcheck // it was read as a plain number
	*f = Freshness(read)
	return nil
}

// RefusedRegistration is the last refusal of an origin that has not registered since.
type RefusedRegistration = apiview.Refusal
