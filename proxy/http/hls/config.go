package hls

import (
	"cmp"
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/proxy"
	"srsx/proxy/channel/channelview"
	"srsx/proxy/edge"
	"srsx/proxy/http/hls/admit"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/origin/advice"
	"srsx/proxy/session/access"
	"srsx/proxy/session/identify"
	"srsx/proxy/session/show"
	"srsx/proxy/session/viewerid"
	"srsx/proxy/transport/http1"
)

// defaultHoldTime is the least life of a session after its last request.
const defaultHoldTime = 30 * time.Second

// Config configures a [Server]. Opener, Finder, Client, CORS and HintKey are required.
type Config struct {
	Opener  proxy.Opener
	Finder  Finder
	VHosts  identify.VHosts
	Client  *http1.Client
	CORS    *http1.CORS
	HintKey func() HintKey // may change when the peer joins its cluster
	// Authorize decides on requests beyond what their session was admitted for; nil allows them.
	Authorize func(context.Context, proxy.Request) error
	Rules     Rules           // may be nil
	Adviser   *advice.Adviser // may be nil
	// AwaitKind waits until a new origin has been asked for its kind; may be nil.
	AwaitKind func(context.Context, lb.Origin)
	// Guarded reports whether viewers need permission. Default: they do not.
	Guarded func() bool
	// Audience says which viewers may play a stream while Guarded is true. Default: [access.Admitted].
	Audience func(lb.Stream) access.Audience
	Shows    *show.Register // default: only upstream can name a show
	// IsStarting reports whether a stream has just been started for its viewers. Optional.
	IsStarting func(lb.Stream) bool
	// Visit returns the visit of a channel on demand at an origin that keeps old segments. Optional.
	Visit func(lb.Stream, lb.Origin) channelview.Visit
	// Group has the other peers that fetch from origins; see [continuity.Config].
	Group    *group.Group
	ViewerID viewerid.Parameter // default: viewers have no id
	HoldTime time.Duration      // least life of a session after its last request; default 30 s

	Cache         int64        // bytes; 0: each request goes to the origin
	CacheDir      string       // for long segments; default: memory
	Upstream      proxy.Opener // opens the sessions that fill the cache; default: Opener
	UpstreamQuery string       // sent by those sessions; default: the first viewer's query
	Metrics       *Metrics
}

func (c *Config) setDefaults() {
	c.HoldTime = cmp.Or(c.HoldTime, defaultHoldTime)

	if c.Metrics == nil {
		c.Metrics = NewMetrics(prometheus.NewRegistry())
	}
	if c.Guarded == nil {
		c.Guarded = func() bool { return false }
	}
	if c.Audience == nil {
		c.Audience = func(lb.Stream) access.Audience { return access.Admitted }
	}
	if c.Visit == nil {
		c.Visit = func(lb.Stream, lb.Origin) channelview.Visit { return channelview.Visit{} }
	}
	if c.Upstream == nil {
		c.Upstream = c.Opener
	}
	if c.UpstreamQuery == edge.ViewersQuery {
		c.UpstreamQuery = ""
	}
}

// The types of a [Config]. Its users need not know the packages below this one.
type (
	// Finder looks up placements and origins.
	Finder = route.Finder
	// HintKey signs hints.
	HintKey = link.Key
	// Rules are the access rules.
	Rules = admit.Rules
)

// LoadHintKey reads the key from a file, or creates it.
func LoadHintKey(file string) (HintKey, error) { return link.LoadKey(file) }
