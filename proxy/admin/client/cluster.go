package client

import (
	"encoding/json"
	"time"

	"srsx/lb"
	"srsx/proxy/apiview"
)

// Member is one peer of the cluster.
type Member struct {
	Name     string `json:"name"`
	Addr     string `json:"addr"`
	System   string `json:"system,omitempty"` // host:port of its system API, where known
	Gossip   string `json:"-"`                // host:port, in a cluster
	State    string `json:"state"`            // alive, failed, left
	Role     string `json:"role"`             // leader, voter, non-voter; outside for an edge with a token
	Version  string `json:"version"`
	Leader   bool   `json:"leader"`
	Streams  int    `json:"streams"`
	Sessions int    `json:"sessions"`
	Insecure bool   `json:"insecure"` // reachable from elsewhere without tokens
	// Serves is its -role: proxy, edge or both. It is empty if the peer is silent or runs an older release.
	Serves string `json:"serves,omitempty"`
}

// Pull is a stream that this peer fetches once for all its viewers.
type Pull struct {
	Stream   string      `json:"stream"`
	Kind     string      `json:"kind"` // flv, ts or webrtc
	From     lb.OriginID `json:"from"`
	Viewers  int         `json:"viewers"`
	HitRatio float64     `json:"hit_ratio"` // share of viewers that needed no new fetch
	Buffer   int64       `json:"buffer"`    // bytes buffered for new viewers
	Started  time.Time   `json:"started"`
}

// Learnt is the result of merging a snapshot.
type Learnt struct {
	Changes   int `json:"changes"`
	Conflicts int `json:"conflicts"` // streams that the snapshot places elsewhere; they do not move
}

// RaftServer is one member of Raft.
type RaftServer struct {
	Name   string `json:"name"` // empty: not known to gossip
	ID     string `json:"id"`
	Addr   string `json:"addr"`
	Voter  bool   `json:"voter"`
	Leader bool   `json:"leader"`
}

// KeyStatus counts the peers that have a cluster key.
type KeyStatus struct {
	Fingerprint string `json:"fingerprint"`
	Primary     int    `json:"primary"` // peers that use it
	Peers       int    `json:"peers"`   // peers that accept it
	Total       int    `json:"total"`   // peers asked
}

// Freshness describes how current a peer's copy of the state is.
type Freshness struct {
	Applied     uint64        `json:"applied"`         // index of the log
	LastContact time.Duration `json:"last_contact_ms"` // with the leader, in ms as JSON; 0 on the leader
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
