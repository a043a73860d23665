package access

import (
	"time"

	"srsx/lb"
	"srsx/proxy"
)

// Upstream is the cluster whose rules hold at an edge with a token, besides the edge's own. Only CheckLink may block.
type Upstream interface {
	// Guards reports whether the cluster checks publishers, or else players.
	Guards(publish bool) bool
	Protection(stream lb.Stream) Protection
	// PublicPaths returns [Config.Public] of the cluster.
	PublicPaths() []string
	// CheckLink is [Guard.CheckLink] in the cluster.
	CheckLink(r proxy.Request) error
	// Recheck returns why the session of one of the cluster's grants must end, or nil.
	Recheck(grant proxy.Grant) error

	// Token returns the edge's secret, and Now the time by the cluster's clock.
	Token() string
	Now() time.Time
}

// Protection is what HLS must know of a stream's rules.
type Protection struct {
	Audience Audience `json:"audience,omitempty"`
	IsLocked bool     `json:"locked,omitempty"` // see [Guard.NeedsStreamKey]
}

func (g *Guard) protectionUpstream(stream lb.Stream) Protection {
	if g.peers.Upstream == nil {
		return Protection{}
	}

	return g.peers.Upstream.Protection(stream)
}

// ChecksViewersNetworks reports whether a viewer's address counts for any rule.
func (g *Guard) ChecksViewersNetworks() bool { return g.policy.Load().play.hasNetworks }

// Reconnect returns [Config.Reconnect].
func (g *Guard) Reconnect() time.Duration { return g.policy.Load().reconnect }
