package admin

import (
	"cmp"
	"context"
	"io"
	"log/slog"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/proxy"
	"srsx/proxy/admin/client"
	"srsx/proxy/admin/doctor"
	"srsx/proxy/admin/peers"
	"srsx/proxy/gate/identify"
	"srsx/proxy/origin/advice"
	"srsx/proxy/origin/detect"
	"srsx/proxy/origin/health"
	"srsx/proxy/origin/kind"
	"srsx/proxy/origin/registration"
	"srsx/proxy/session/outcome"
	"srsx/proxy/transport/uplink"
)

// Sessions is the part of the router that the API uses.
type Sessions interface {
	peers.Table
	Router
	Sample(now time.Time)
}

// Router is this peer's own view of the origins.
type Router interface {
	Ejected() []lb.OriginID
	Health() *health.Monitor
	// Decisive returns nil while new streams can be placed.
	Decisive() error
}

// Backups transfers snapshots of the state.
type Backups interface {
	// SaveSnapshot writes the state. RestoreSnapshot replaces it on all peers. Learn merges in the
	// missing entries from another cluster's snapshot.
	SaveSnapshot(ctx context.Context, w io.Writer) error
	RestoreSnapshot(ctx context.Context, r io.Reader, options MergeOptions) (Restored, error)
	Learn(ctx context.Context, r io.Reader, options MergeOptions) (client.Learnt, error)
}

// MergeOptions say what a fleet takes from a snapshot.
type MergeOptions struct {
	Foreign bool // also the shared configuration and stream keys of another fleet
}

// Restored is the result of a restore.
type Restored struct {
	Warnings    []string
	Unconfirmed []string // names of peers, in any order and possibly repeated
}

// Shared is the state that peers share, by Raft or Redis.
type Shared interface {
	// Freshness describes this peer's copy of the state. Barrier waits, with a timeout, until the
	// copy has all acknowledged changes.
	Freshness() client.Freshness
	Barrier(ctx context.Context) error
	// ForceLeave removes another peer permanently.
	ForceLeave(ctx context.Context, name string) error
}

// Cluster manages a Raft cluster.
type Cluster interface {
	// Join contacts peers at their gossip addresses.
	Join(ctx context.Context, addrs ...string) error
	// Leave removes this peer permanently, then stops its process.
	Leave(ctx context.Context) error

	// Servers lists the Raft members. RemoveServer and TransferLeadership take a name or an id.
	// With an empty name, TransferLeadership picks the best voter.
	Servers() []client.RaftServer
	RemoveServer(ctx context.Context, name string) error
	TransferLeadership(ctx context.Context, name string) error

	// The keyring methods act on every reachable peer.
	Keys(ctx context.Context) ([]client.KeyStatus, error)
	InstallKey(ctx context.Context, key string) error
	UseKey(ctx context.Context, fingerprint string) error
	RemoveKey(ctx context.Context, fingerprint string) error
}

// Config configures a [Server]. Zero values mean the defaults.
type Config struct {
	Balancer lb.Balancer            // required
	Store    lb.Store               // required for stream keys
	Sessions Sessions               // required
	Members  func() []client.Member // required
	Edges    peers.Edges            // default: none
	HasEdges func() bool            // whether a token has the role Edge; optional
	Pulls    func() []client.Pull   // required for its route
	Leader   func() string          // the leader's name, or ""; required
	// LastChange is Leader for the events, with why the one before has gone. Default: there is no reason.
	LastChange func() (leader, reason string)
	Node       string              // this peer's name
	URL        string              // at which origins reach this API, such as http://10.0.0.1:12025
	Group      *group.Group        // default: this peer is alone
	Shared     Shared              // nil: this peer is alone
	Backups    Backups             // required for snapshots
	Cluster    Cluster             // nil: no Raft cluster
	Gatherer   prometheus.Gatherer // behind /metrics; required
	Console    http.Handler        // nil: no web console
	Access     Access
	Origins    registration.Rules
	Limits     lb.Limits // only to explain refusals
	// OriginTTL is the heartbeat timeout after which an origin may be replaced; default 30 s.
	OriginTTL time.Duration
	Version   string
	Log       *slog.Logger // default: none

	// Diagnose runs the doctor's checks. DebugFiles returns more files for the debug bundle, by name and
	// without secrets. Both are required.
	Diagnose   func(ctx context.Context) []doctor.Finding
	DebugFiles func() map[string][]byte
	// HideSecrets removes the secrets from a text file of the debug bundle; default: none are removed.
	HideSecrets func([]byte) []byte
	// OwnFindings has what only this peer knows, such as an old certificate, for the doctor of every peer; default: none.
	OwnFindings func() []doctor.Finding

	Configuration Configuration // required for its routes
	Locator       Locator       // required for the routes of edges
	EdgeDrains    EdgeDrains    // required for the routes that change edges
	Channels      Channels      // default: there are none

	Role   proxy.PeerRole      // edge and both list their own viewers in SRS's API
	Sign   Signer              // required
	Redact func(string) string // removes clients' credentials from a URL; default: none

	// Kinds tells the kind and version of each origin; default: all are unknown.
	Kinds identify.Dialects
	// SiteAt returns this peer's site for a host that the operator chose, which may be empty, and the
	// host that was called. Both fields are required for stream keys.
	SiteAt      func(host, called string) Site
	ClientRules ClientRules

	// Identify asks an origin for its identity, for a heartbeat without ports. Optional.
	Identify func(context.Context, lb.Origin) (kind.Profile, error)
	// Adviser has the settings that origins lack. Optional.
	Adviser *advice.Adviser
	// StreamOf returns the key of a stream that an origin lists; default: no vhosts are configured.
	StreamOf func(vhost, path string) (s lb.Stream, ok bool)
	// OriginWait returns for how long an origin has left a health check without an answer. Optional.
	OriginWait func(*lb.Origin) time.Duration
	// DroppedDatagrams counts those that this peer has not read in time. Optional.
	DroppedDatagrams func() uint32
	// Outcomes has the clients that the router and the listeners have failed. Optional.
	Outcomes *outcome.Ledger
	// Probe returns an error if an origin does not answer.
	Probe func(context.Context, lb.Origin) error

	// ReadyGrace is how long placing may be impossible before /readyz fails; 0: forever.
	ReadyGrace time.Duration
	// Joined returns why this peer is not a member of its group or lacks its rules, which fails /readyz at once; may be nil.
	Joined func() error
	// OthersDecide reports whether other peers are known to place streams while this one cannot; may be nil.
	OthersDecide func() bool

	Uplink *uplink.Dialer // does TLS to origins; optional
}

func (c Config) withDefaults() Config {
	c.Log = cmp.Or(c.Log, slog.New(slog.DiscardHandler))
	if c.LastChange == nil {
		c.LastChange = func() (string, string) { return c.Leader(), "" }
	}
	if c.HideSecrets == nil {
		c.HideSecrets = func(content []byte) []byte { return content }
	}
	if c.OwnFindings == nil {
		c.OwnFindings = func() []doctor.Finding { return nil }
	}
	if c.OriginTTL <= 0 {
		c.OriginTTL = 30 * time.Second
	}
	c.Group = cmp.Or(c.Group, group.New(c.Node, c.Node))
	if c.Kinds == nil {
		c.Kinds = detect.None{}
	}
	if c.Channels == nil {
		c.Channels = noChannels{}
	}
	if c.StreamOf == nil {
		c.StreamOf = identify.VHosts{}.StreamOf
	}
	return c
}
