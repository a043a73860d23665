package agent

import (
	"context"
	"fmt"
	"slices"

	"srsx/cmd/srsx/backend"
	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy/edge"
	"srsx/proxy/http/hls"
	"srsx/proxy/http/hls/continuity"
	"srsx/proxy/http/httpstream"
	"srsx/proxy/inet/hostnet"
	"srsx/proxy/rtmp"
	"srsx/proxy/session/routing"
	"srsx/proxy/session/viewerid"
	"srsx/proxy/srt"
	"srsx/proxy/transport/relay"
	"srsx/proxy/transport/uplink"
	"srsx/proxy/web/player"
	"srsx/proxy/webrtc"
)

// startServers starts the server of every protocol and API.
func (a *agent) startServers(ctx context.Context) (err error) {
	err = a.startWebRTC(ctx)
	if err != nil {
		return err
	}
	engine := relay.New(a.config.RelayTick)
	flvEdge := a.startRTMP(ctx, engine)
	api := a.newPublicAPI()
	err = a.startHTTP(ctx, engine, flvEdge, api)
	if err != nil {
		return err
	}
	a.startSRT(ctx)
	a.startRTSP(ctx, engine, flvEdge)
	a.startAPIs(ctx, api)
	if a.config.Role.IsEdge() {
		a.tasks.Go(func() error { a.site.EnforceDeadline(ctx, a.router.Table); return nil })
	}
	a.isServing.Store(true)
	return nil
}

// startRTMP returns the edge that RTMP and HTTP-FLV viewers share, or nil.
func (a *agent) startRTMP(ctx context.Context, engine *relay.Engine) *edge.Edge {
	cfg := rtmp.Config{
		Opener: a.router, VHosts: a.vhosts.With(a.balancer), Trusted: a.config.TrustedBy("rtmp"), NodeID: a.dir.NodeID(), Log: a.log, Registered: a.originAt,
		SendClientAddress: a.sendsClientHeader, SendProxy: a.sendsProxy, Engine: engine, Metrics: rtmp.NewMetrics(a.registry),
		TcURLPort: a.kinds.TcURLPortOf, SourceTimeout: a.config.SourceTimeout,
		Uplink: &a.uplink,
		Keys:   a.guard.Keys(),
	}
	a.media = a.channelMedia.Connect(cfg)

	pulls := cfg
	if a.config.EdgeMerge < a.config.RelayTick { // the relay's tick would add more delay than the edge may
		pulls.Engine = relay.New(0)
	}
	cfg.Edge = a.startEdge(ctx, lb.RTMP, "flv", rtmp.NewSource(pulls))

	a.rtmp = rtmp.NewServer(cfg)
	a.serveTCP(ctx, "rtmp", a.rtmp.Serve)
	return cfg.Edge
}

func (a *agent) sendsClientHeader(o lb.Origin) bool { return a.current().EntryOf(o).ClientHeader }
func (a *agent) sendsProxy(o lb.Origin) bool        { return a.current().EntryOf(o).SendProxy }

func (a *agent) whipPaths(o lb.Origin) webrtc.Paths {
	entry := a.current().EntryOf(o)
	return webrtc.Paths{WHIP: entry.WHIP, WHEP: entry.WHEP}
}

// originAt finds the origin with an RTMP address.
func (a *agent) originAt(addr string) (lb.Origin, bool) {
	for _, o := range a.balancer.Origins() {
		if slices.ContainsFunc(o.Endpoints.RTMP, func(endpoint string) bool { return uplink.Address(endpoint) == addr }) {
			return o.Origin, true
		}
	}
	return lb.Origin{}, false
}

// recordMoves keeps the records for HLS until ctx ends. Any member may lead, also one without an HTTP port.
func (a *agent) recordMoves(ctx context.Context) {
	recorder := continuity.Recorder{Store: a.store, Placements: a.balancer, Leads: a.peers.Leads}
	jobs.Run(ctx, recorder.Jobs()...)
}

func (a *agent) startHTTP(ctx context.Context, engine *relay.Engine, flvEdge *edge.Edge, api *publicAPI) (err error) {
	c := a.config
	if len(c.HTTP) == 0 {
		return nil
	}
	cfg := httpstream.Config{
		Opener:        a.router,
		Finder:        currentBalancer{a.balancer, a.router},
		Seats:         a.balancer,
		SourceTimeout: c.SourceTimeout,
		VHosts:        a.vhosts,
		Trusted:       c.TrustedBy("http"),
		NodeID:        a.dir.NodeID(),
		Log:           a.log,
		HintKey:       backend.SigningKey(a.backend.Fleet, "hls hints", a.localKey),
		Locate:        a.site.ServeLocation,
		Site:          a.site,
		Static:        player.FS(),
		Versions:      a.admin.Versions(),
		Engine:        engine,
		Adviser:       a.adviser,
		AwaitKind:     a.kinds.AwaitFirst,
		AwaitRules:    a.awaitRules,
		Cache:         a.cacheSize,
		CacheDir:      c.EdgeCacheDir,
		Metrics:       a.registry,
		Upstream:      a.upstreamOpener(),
		UpstreamQuery: c.UpstreamQuery,
		Authorize:     a.router.Gate.AuthorizePlayer,
		Rules:         a.guard,
		ViewerID:      a.viewerID(),
		Keys:          a.guard.Keys(),
		Guarded:       a.router.Gate.GuardsPlaying,
		IsStarting:    a.channels.IsStarting,
		Visit:         a.channelMedia.Visit,
		Audience:      a.router.Gate.Audience,
		Namesakes:     a.router.Gate.Namesakes,
		NameShow:      a.router.Gate.NameShow,
		Doubts:        a.router.Gate.Watch(),
		Played:        a.router.Gate.NotePlayed,
		Shows:         a.shows,
		Uplink:        &a.uplink,
		Pages:         api.pages,
		HidesClients:  c.HideClients,
		StrictCORS:    c.StrictCORS,
	}
	if len(api.shared) > 0 {
		cfg.API = api
	}
	if c.Static == "" {
		cfg.Player = a.site.PlayerPage()
	} else {
		cfg.Static, err = httpstream.StaticFiles(c.Static)
		if err != nil {
			return err
		}
	}
	if a.acme != nil {
		cfg.Challenges = a.acme.Challenges()
	}
	if !c.Role.IsEdge() { // an edge uses its upstream's HLS sequence numbers
		cfg.Group = a.peers
		cfg.Records = a.store
	}
	cfg.Edges = map[string]*edge.Edge{".flv": flvEdge, ".ts": a.startEdge(ctx, lb.HTTP, "ts", httpstream.NewSource(cfg))}
	a.http = httpstream.NewServer(cfg) //nolint:contextcheck // the server runs until it is closed
	a.http.HLS.Load(hls.State{Playlists: a.inherited.Playlists, Segments: a.inherited.Segments})
	a.shows.SetOrigins(a.http.HLS.Origins())
	a.board.AddList(a.http.HLS.Pulls)
	a.serveTCP(ctx, "http", a.http.Serve)
	return nil
}

func (a *agent) viewerID() viewerid.Parameter {
	parameter, _ := viewerid.Parse(a.config.ViewerParam, a.guard.HoldsKey) // validated
	return parameter
}

func (a *agent) startSRT(ctx context.Context) {
	if a.config.SRT == "" {
		return
	}
	server := srt.NewServer(a.listeners.UDP("srt"), srt.Config{
		Opener: a.router, VHosts: a.vhosts, NodeID: a.dir.NodeID(), Log: a.log, Metrics: srt.NewMetrics(a.registry), Exempt: a.isProxyOrPeer,
		Keys:     a.guard.Keys(),
		Defaults: a.srtDefaults(),
		Origins:  a.balancer,
		Profiles: a.kinds,
		Channels: a.channels,
		Edge:     a.startEdge(ctx, lb.SRT, "srt", srt.Source{VHosts: a.vhosts, NodeID: a.dir.NodeID(), Origins: a.balancer}),
	})
	a.tasks.Go(func() error {
		if err := server.Serve(ctx); err != nil && !a.closing.Load() {
			return fmt.Errorf("-srt: %w", err)
		}
		return nil
	})
}

// startWebRTC serves the media ports. startAPIs adds the signalling.
func (a *agent) startWebRTC(ctx context.Context) (err error) {
	if a.config.RTC == "" {
		return nil
	}
	const purpose = "webrtc routes"
	secret := backend.SigningKey(a.backend.Fleet, purpose, webrtc.Secret(backend.DeriveKey(a.localKey, purpose)))
	bound, _ := hostnet.Bound(a.config.RTC)
	cfg := webrtc.Config{
		Opener: a.router, Finder: a.balancer, Secret: secret, VHosts: a.vhosts, Trusted: a.config.TrustedBy("api"), NodeID: a.dir.NodeID(),
		Candidates: a.config.Candidates(), Bound: bound, Port: a.listeners.Port("rtc"), ViewerID: a.viewerID(), Keys: a.guard.Keys(),
		Recheck: a.guard.Recheck, Profiles: a.kinds, Adviser: a.adviser, Credentials: a.kinds.CredentialsOf, Uplink: &a.uplink,
		PathsOf: a.whipPaths, Log: a.log, Monitor: &a.board, UpstreamQuery: a.config.UpstreamQuery,
		GuardsPlaying: a.router.Gate.GuardsPlaying,
		SourceTimeout: a.config.SourceTimeout,
		Group:         a.peers, HidesClients: a.config.HideClients, StrictCORS: a.config.StrictCORS, TerminatesWHIP: a.config.WHIPTerminate,
	}
	if a.predecessor != nil {
		cfg.Predecessor = a.predecessor.Ask
	}
	if a.config.Redirect {
		cfg.Redirect = a.site.RedirectWHEP
	}
	if a.config.Role.Pulls() {
		cfg.Site = a.site.AsEdge()
		cfg.Edge, err = webrtc.NewEdge(a.upstreamOpener())
		if err != nil {
			return fmt.Errorf("-role %s: %w", a.config.Role, err)
		}
	}
	a.webrtc = webrtc.NewServer(cfg)
	a.registry.MustRegister(a.webrtc)
	a.tasks.Go(func() error { return a.webrtc.Run(ctx) })
	a.serveTCP(ctx, "rtc", a.webrtc.ServeTCP)
	a.tasks.Go(func() error {
		if err := a.webrtc.ServeUDP(a.listeners.UDP("rtc")); err != nil {
			return fmt.Errorf("-rtc: %w", err)
		}
		return nil
	})
	return nil
}

func (a *agent) srtDefaults() srt.Defaults {
	c := a.config
	return srt.Defaults{StreamID: c.SRTDefaultStreamID, App: c.SRTDefaultApp, Mode: c.SRTDefaultMode}
}

// currentBalancer reads placements and origins where the router does. After a hot restart, that is at the
// successor, and this process's own balancer no longer changes.
type currentBalancer struct {
	lb.Balancer

	router *routing.Router
}

func (b currentBalancer) Lookup(s lb.Stream) (lb.Placement, lb.Origin, bool) {
	return b.router.Balancer().Lookup(s)
}

func (b currentBalancer) Origin(id lb.OriginID) (lb.OriginStatus, bool) {
	return b.router.Balancer().Origin(id)
}
