// Package httpstream is the HTTP port for players. It sends each request to package live, to
// package hls or to the static files.
package httpstream

import (
	"cmp"
	"context"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/proxy"
	"srsx/proxy/channel/channelview"
	"srsx/proxy/edge"
	"srsx/proxy/gate/access"
	"srsx/proxy/gate/identify"
	"srsx/proxy/gate/show"
	"srsx/proxy/gate/streamkey"
	"srsx/proxy/http/hls"
	"srsx/proxy/http/hls/admit"
	"srsx/proxy/http/hls/fetch"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/http/hls/store"
	"srsx/proxy/http/httpstream/pages"
	"srsx/proxy/http/live"
	"srsx/proxy/inet"
	"srsx/proxy/origin/advice"
	"srsx/proxy/session/viewerid"
	"srsx/proxy/transport/http1"
	"srsx/proxy/transport/listen"
	"srsx/proxy/transport/relay"
	"srsx/proxy/transport/uplink"
)

// Config configures a [Server]. Opener, Finder, HintKey and Log are required.
type Config struct {
	Opener  proxy.Opener
	Finder  route.Finder
	Seats   http1.Seats // optional
	VHosts  identify.VHosts
	Trusted inet.Networks // proxies that may name the client
	NodeID  string        // of this peer, for the hop mark
	Log     *slog.Logger

	Static     fs.FS
	Player     http.Handler // serves /player.json
	Versions   http.Handler // serves /api/v1/versions
	Challenges http.Handler // serves /.well-known/acme-challenge/

	Locate http.HandlerFunc // serves /locate.json
	Site   Site             // optional
	API    http1.API        // optional
	Pages  *pages.Server    // optional

	// NameShow answers [show.Path]; may be nil.
	NameShow func(ctx context.Context, client netip.AddrPort, query string) (show.Answer, error)

	StrictCORS   bool // allow only the sites that an origin allows
	HidesClients bool // see [http1.Client]

	// SourceTimeout is the least time that a player waits for its origin, which may first start a source. Optional.
	SourceTimeout time.Duration

	OriginTimeout time.Duration // for an origin's head, and each 16 KB of a file; default 20 s
	HeaderTimeout time.Duration // for a client's head; default 10 s
	IdleTimeout   time.Duration // between a client's requests; default 60 s
	WriteTimeout  time.Duration // for each 32 KB to a client; default 30 s

	// See [live.Server].
	Engine  *relay.Engine
	Edges   map[string]*edge.Edge
	Adviser *advice.Adviser
	// AwaitKind waits until a new origin has been asked for its kind; may be nil.
	AwaitKind func(context.Context, lb.Origin)
	// AwaitRules waits until this peer has read the fleet's rules. It must have a timeout, and may be nil.
	AwaitRules func(context.Context) error

	// See [hls.Config] and its parts.
	HintKey       func() hls.HintKey
	Authorize     func(context.Context, proxy.Request) (*proxy.Permit, error)
	Rules         admit.Rules
	ViewerID      viewerid.Parameter
	Guarded       func() bool
	Keys          streamkey.Keys
	Audience      func(lb.Stream) access.Audience
	Namesakes     func(lb.Stream) []lb.Stream
	Doubts        *show.Watch
	Played        func(proxy.Request)
	Shows         *show.Register
	IsStarting    func(lb.Stream) bool
	Visit         func(lb.Stream, lb.Origin) channelview.Visit
	Group         *group.Group
	Records       lb.Store
	HoldTime      time.Duration
	Cache         int64
	CacheDir      string
	Upstream      proxy.Opener
	UpstreamQuery string
	Metrics       prometheus.Registerer

	Uplink *uplink.Dialer // does TLS to origins; optional
}

// Server serves players on one listener.
type Server struct {
	HLS *hls.Server

	config Config
	client *http1.Client
	cors   *http1.CORS
	live   *live.Server
}

// NewServer returns a server.
func NewServer(c Config) *Server {
	c.WriteTimeout = cmp.Or(c.WriteTimeout, listen.WriteTimeout)
	if c.Engine == nil {
		c.Engine = relay.New(0)
	}
	if c.Guarded == nil {
		c.Guarded = func() bool { return false }
	}
	c.VHosts = c.VHosts.With(c.Finder)
	s := &Server{config: c, client: newClient(c)}
	s.cors = http1.NewCORS(s.client, c.Finder)
	s.live = &live.Server{
		Opener: c.Opener, VHosts: c.VHosts, Client: s.client, CORS: s.cors,
		Engine: c.Engine, Edges: c.Edges, Adviser: c.Adviser, WriteTimeout: c.WriteTimeout,
	}
	s.HLS = hls.NewServer(hls.Config{
		Streams: &route.Streams{Finder: c.Finder, VHosts: c.VHosts, HintKey: c.HintKey, Guarded: c.Guarded, Shows: c.Shows, Namesakes: c.Namesakes},
		Gate: &admit.Gate{
			Opener: c.Opener, Upstream: c.Upstream, CORS: s.cors,
			Authorize: c.Authorize, Doubts: c.Doubts, Played: c.Played, Rules: c.Rules, Audience: c.Audience, ViewerID: c.ViewerID,
		},
		Fetch: fetch.Config{Client: s.client, Adviser: c.Adviser, AwaitKind: c.AwaitKind, IsStarting: c.IsStarting, Visit: c.Visit},
		Cache: store.Space{Size: c.Cache, Dir: c.CacheDir},
		Group: c.Group, Records: c.Records, HoldTime: c.HoldTime, UpstreamQuery: c.UpstreamQuery, Metrics: c.Metrics,
	})
	s.live.CheckFile = s.HLS.CheckFile
	s.live.RouteFile = s.HLS.RouteFile
	return s
}

// NewSource returns the source from which an edge pulls HTTP-TS.
func NewSource(c Config) edge.Source {
	return live.Source{Client: newClient(c), Adviser: c.Adviser}
}

func newClient(c Config) *http1.Client {
	return &http1.Client{
		NodeID:  c.NodeID,
		Trusted: c.Trusted,
		Origins: c.Finder,
		Seats:   c.Seats,
		Uplink:  c.Uplink,

		OriginQuery:    func(query string) string { return c.VHosts.OriginQuery(query) },
		HidesClients:   c.HidesClients,
		WithoutSecrets: c.Keys.Remove,
		Timeout:        max(cmp.Or(c.OriginTimeout, 20*time.Second), c.SourceTimeout),
	}
}

// Serve accepts clients until ln is closed, and returns when the last one has left. The end of
// ctx closes their connections.
func (s *Server) Serve(ctx context.Context, ln net.Listener) error {
	defer s.client.CloseIdle()
	defer s.HLS.Close()
	defer http1.StartSweep(ctx, "http.sweep", func(now time.Time) {
		s.HLS.Sweep(now)
		s.client.Sweep(now)
	})()
	server := http1.Server{
		Route: s.route, Header: s.corsHeader(), Trusted: s.config.Trusted, API: s.config.API, Log: s.config.Log,
		HeaderTimeout: cmp.Or(s.config.HeaderTimeout, 10*time.Second),
		IdleTimeout:   cmp.Or(s.config.IdleTimeout, time.Minute),
		WriteTimeout:  s.config.WriteTimeout,
	}
	return server.Serve(ctx, ln)
}
