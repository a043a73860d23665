// Package edgelink connects an edge that has a token to a cluster that does not trust it. See ADR 0060.
//
// The edge runs a [Client], which keeps one connection, the link, to the -api port of an upstream peer. That peer
// runs a [Hub]. Media does not use the link.
//
//   - The edge asks whether a client may come in, and reports when a viewer has left.
//   - Twice a second it asks for the terms: what is guarded, and which grants have ended.
//   - Any peer asks the edge about its sessions, or has it check them for the next show, through the peer that has the link.
package edgelink

import (
	"net/netip"
	"time"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/proxy"
	"srsx/proxy/gate/access"
)

// All that an edge may ask.
const (
	callAdmit = group.Call[admitQuestion, verdict](group.EdgeAdmit)
	callKey   = group.Call[string, keyAnswer](group.EdgeKey)
	callLeft  = group.Call[[]departure, group.Nothing](group.EdgeLeft)
	callLags  = group.Call[[]lb.Stream, group.Nothing](group.EdgeLags)
	callSync  = group.Call[syncQuestion, syncAnswer](group.EdgeSync)

	callReport = group.Call[lb.EdgeReport, lb.EdgeDrain](group.EdgeHandIn)
	callLocate = group.Call[lb.EdgeQuestion, locateAnswer](group.EdgeLocate)
)

// step is the part of an admission that an edge asks for.
type step string

const (
	wholeAdmission step = "admit" // of a viewer that shares a pull
	onlyRules      step = "rules" // for a client that the edge relays; upstream calls the hooks when it arrives
	playlistLink   step = "link"  // see [access.Guard.CheckLink]
)

type admitQuestion struct {
	Step    step    `json:"step"`
	Subject subject `json:"subject"`
	Visitor visitor `json:"visitor"`
}

// verdict answers an admitQuestion. Its zero value admits no client.
type verdict struct {
	Grant  proxy.Grant `json:"grant,omitzero"`
	Hooked []lb.Stream `json:"hooked,omitempty"` // the hooks must hear of the viewer's end for these
	Show   string      `json:"show,omitempty"`   // see [proxy.Permit.Show]
	// SharedFor is how long the grant holds for every visitor with the same subject.
	SharedFor time.Duration     `json:"shared_for,omitempty"`
	Stream    access.Protection `json:"stream,omitzero"`

	Refusal proxy.Refusal `json:"refusal,omitzero"`
	Cause   string        `json:"cause,omitempty"` // for the edge's log
}

// keyAnswer says what the secret of a stream key stands for. It is zero unless the key is valid.
type keyAnswer struct {
	Stream  lb.Stream `json:"stream,omitzero"`
	Publish bool      `json:"publish,omitempty"`
}

type locateAnswer struct {
	Asker string        `json:"asker"` // its name in the cluster
	Sites []lb.EdgeSite `json:"sites"`
}

// departure is the end of a viewer's session.
type departure struct {
	Subject subject     `json:"subject"`
	Visitor visitor     `json:"visitor"`
	KeyID   string      `json:"key_id,omitempty"`
	Hooked  []lb.Stream `json:"hooked"`
	Used    proxy.Usage `json:"used"`
}

type syncQuestion struct {
	Sessions int `json:"sessions"`
	Streams  int `json:"streams"`
	// IsReplaced means that a successor lists the sessions of this process after a hot restart.
	IsReplaced bool `json:"replaced,omitempty"`

	Watched []lb.Stream `json:"watched,omitempty"` // by HLS
	Keyless []lb.Stream `json:"keyless,omitempty"` // by viewers without a key
	Guarded []lb.Stream `json:"guarded,omitempty"` // by any viewer
	Grants  []revocable `json:"grants,omitempty"`
	// Signed has the viewers with signed addresses by stream, so that they can reconnect. nil: as before.
	Signed map[string][]netip.Addr `json:"signed,omitzero"`
}

type syncAnswer struct {
	Terms   terms               `json:"terms"`
	Watched []access.Protection `json:"watched,omitempty"` // in the order of the question
	Revoked []revocable         `json:"revoked,omitempty"`
	// Cutoffs has the index of each locked stream in Keyless, with the time of the answer.
	Cutoffs map[int]time.Time `json:"cutoffs,omitempty"`
	InDoubt []lb.Stream       `json:"in_doubt,omitempty"` // of Guarded
	// Recheck means that grants of earlier questions may have ended.
	Recheck bool `json:"recheck,omitempty"`
}

// terms are all that an edge learns of the cluster's configuration.
type terms struct {
	Now           time.Time     `json:"now"` // proofs of pulls expire by upstream's clock
	VHosts        []string      `json:"vhosts,omitempty"`
	GuardsPlay    bool          `json:"guards_play,omitempty"`
	GuardsPublish bool          `json:"guards_publish,omitempty"`
	AsksEach      bool          `json:"asks_each,omitempty"` // no verdict is shared
	HearsEnds     bool          `json:"hears_ends,omitempty"`
	Reconnect     time.Duration `json:"reconnect,omitempty"` // see [access.Config]
	Public        []string      `json:"public,omitempty"`    // see [access.Config]
	WayKey        []byte        `json:"way_key,omitempty"`   // see [HubConfig.WayKey]
}

// revocable is the part of a grant that can end a session.
type revocable struct {
	KeyID string `json:"key,omitempty"`
	Token string `json:"token,omitempty"`
}

func revocableOf(grant proxy.Grant) revocable { return revocable{grant.KeyID, grant.Token} }
