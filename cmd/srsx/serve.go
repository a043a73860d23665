package main

import (
	"context"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"net/http/pprof"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"srsx/lb"
	"srsx/proxy/edge"
	"srsx/proxy/httpstream"
	"srsx/proxy/identify"
	"srsx/proxy/listen"
	"srsx/proxy/player"
	"srsx/proxy/relay"
	"srsx/proxy/rtmp"
	"srsx/proxy/srt"
)

// listen opens every listener, or says which flag's port is taken.
func (a *agent) listen(ctx context.Context, metrics *listen.Metrics) error {
	c := &a.config
	for _, one := range []struct {
		flag, addr string
		into       map[string]net.Listener
	}{
		{"rtmp", c.rtmp, a.media}, {"http", c.http, a.media}, {"api", c.api, a.control}, {"system-api", c.systemAPI, a.control},
	} {
		if one.addr == "" {
			continue
		}
		config := a.listenConfig(one.flag, metrics)
		if a.certs != nil {
			config.TLS, config.OnlyTLS = a.certs.TLS(), slices.Contains(c.tlsOnly, one.flag)
		}
		ln, err := listen.TCP(ctx, one.addr, config)
		if err != nil {
			return fmt.Errorf("-%s: %w", one.flag, err)
		}
		one.into[one.flag] = ln
	}
	if err := a.listenRTC(ctx, metrics); err != nil {
		return err
	}
	if c.pprof != "" {
		ln, err := a.opener("pprof")(ctx, c.pprof)
		if err != nil {
			return fmt.Errorf("GO_PPROF: %w", err)
		}
		a.control["pprof"] = ln
	}
	return nil
}

// listenConfig is what the TCP listeners have in common.
func (a *agent) listenConfig(flag string, metrics *listen.Metrics) listen.Config {
	l := a.config.sections.Limits
	return listen.Config{
		Name: flag, Trusted: a.config.trusted, Exempt: a.speaksForMany, Log: a.log, Metrics: metrics, Open: a.opener(flag),
		MaxConns: l.Connections, MaxConnsPerAddr: l.ConnectionsPerAddress,
		ConnRate: l.ConnectionRate, ConnRatePerAddr: l.ConnectionRatePerAddress,
	}
}

func (a *agent) listenSRT(ctx context.Context) (err error) {
	if a.config.srt == "" {
		return nil
	}
	a.srt, err = a.openUDP(ctx, a.config.srt, "srt")
	return err
}

func (a *agent) closeSRT() {
	if a.srt != nil {
		_ = a.srt.Close()
	}
}

func (a *agent) closeListeners() {
	if a.rtc != nil {
		_ = a.rtc.Close()
	}
	for _, ln := range a.media {
		_ = ln.Close()
	}
	for _, ln := range a.control {
		_ = ln.Close()
	}
}

// watched is a listener that tells when it stops accepting. Serve of some
// protocols returns only when the last session has gone, and until then a
// process that takes nobody would look alive.
type watched struct {
	net.Listener
	name    string // of its setting
	stopped func(error)
}

func (w watched) Accept() (net.Conn, error) {
	conn, err := w.Listener.Accept()
	if err != nil {
		err = fmt.Errorf("%s: listener %s: %w", w.name, w.Addr(), err)
		w.stopped(err)
	}
	return conn, err
}

// watch has the process end when a listener stops before closing is set.
func (a *agent) watch(ctx context.Context, name string, ln net.Listener) net.Listener {
	return watched{Listener: ln, name: name, stopped: func(err error) {
		if ctx.Err() != nil || a.closing.Load() {
			return
		}
		select {
		case a.dead <- err:
		default: // one reason is enough
		}
	}}
}

// awaitDeath returns why a listener stopped, or nil at the end of ctx.
func (a *agent) awaitDeath(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return nil
	case err := <-a.dead:
		return err
	}
}

// serveMedia serves what sessions come through. The servers end with their
// listeners, and when the last session has.
func (a *agent) serveMedia(ctx context.Context, serving *errgroup.Group, vhosts identify.VHosts, key func() httpstream.HintKey, static fs.FS) {
	engine := relay.New(a.config.relayTick)
	overRTMP := rtmp.Config{
		Opener: a.router, VHosts: vhosts, Trusted: a.config.trusted, NodeID: a.dir.NodeID(), Log: a.log, Registered: a.registered,
		TellClient: a.config.tellsClient, SendProxy: a.config.sendsProxy, Engine: engine, Metrics: rtmp.NewMetrics(a.registry),
	}
	overRTMP.Edge = a.startEdge(ctx, serving, lb.RTMP, "flv", rtmp.NewSource(overRTMP))
	if ln := a.media["rtmp"]; ln != nil {
		server := rtmp.NewServer(overRTMP)
		a.serveClients(func() error { return server.Serve(ctx, a.watch(ctx, "-rtmp", ln)) })
	}
	if ln := a.media["http"]; ln != nil {
		overHTTP := httpstream.Config{
			Opener: a.router, Finder: a.balancer, VHosts: vhosts, Trusted: a.config.trusted, NodeID: a.dir.NodeID(),
			HintKey: key, Static: static, Versions: a.admin.Versions(), Challenges: a.challenges(), Log: a.log, Engine: engine,
			Cache: a.config.cacheSize(), CacheDir: a.config.edgeCacheDir, Metrics: httpstream.NewMetrics(a.registry),
			Upstream: a.upstreamOpener(), UpstreamQuery: a.config.upstreamQuery, Authorize: a.authorizePlayer,
		}
		overHTTP.Edges = map[string]*edge.Edge{
			".flv": overRTMP.Edge, ".ts": a.startEdge(ctx, serving, lb.HTTP, "ts", httpstream.NewSource(overHTTP)),
		}
		if a.company != nil && a.config.role != "edge" { // an edge has the numbers of its upstream
			overHTTP.AskPeers = a.company.AskEach
		}
		a.players = httpstream.NewServer(overHTTP)
		a.players.Playlists().Load(a.estate.Playlists)
		a.board.Show(a.players.Pulls)
		a.serveClients(func() error { return a.players.Serve(ctx, a.watch(ctx, "-http", ln)) })
	}
	if a.srt != nil {
		server := srt.NewServer(a.srt, srt.Config{
			Opener: a.router, VHosts: vhosts, NodeID: a.dir.NodeID(), Log: a.log, Metrics: srt.NewMetrics(a.registry), Exempt: a.speaksForMany,
			Edge: a.startEdge(ctx, serving, lb.SRT, "srt", srt.Source{NodeID: a.dir.NodeID()}),
		})
		serving.Go(func() error {
			if err := server.Serve(ctx); err != nil && !a.closing.Load() {
				return fmt.Errorf("-srt: %w", err)
			}
			return nil
		})
	}
}

// serveClients runs a server that returns when its last client has gone.
func (a *agent) serveClients(serve func() error) {
	a.clients.Add(1)
	a.serving.Go(func() error {
		defer a.clients.Done()
		return serve()
	})
}

func (a *agent) staticFiles() (fs.FS, error) {
	if a.config.static != "" {
		return httpstream.StaticFiles(a.config.static)
	}
	return player.FS(), nil
}

// registered finds the origin that serves RTMP at an address.
func (a *agent) registered(addr string) (lb.Origin, bool) {
	for _, o := range a.balancer.Origins() {
		if slices.Contains(o.Endpoints.RTMP, addr) {
			return o.Origin, true
		}
	}
	return lb.Origin{}, false
}

func (a *agent) serveControl(ctx context.Context) {
	if ln := a.control["system-api"]; ln != nil {
		a.serveClients(func() error {
			defer close(a.answered)
			return a.admin.Serve(ctx, a.watch(ctx, "-system-api", ln))
		})
	} else {
		close(a.answered)
	}
	if ln := a.control["api"]; ln != nil {
		mux := http.NewServeMux()
		mux.Handle("/api/v1/versions", a.admin.Versions())
		mux.Handle("/api/v1/", a.admin.SRS())
		if signalling := a.webrtc.Load(); signalling != nil {
			mux.Handle("/", signalling)
		}
		a.serveClients(func() error { return serveHTTP(ctx, a.watch(ctx, "-api", ln), mux) })
	}
	if ln := a.control["pprof"]; ln != nil {
		mux := http.NewServeMux()
		mux.HandleFunc("/debug/pprof/", pprof.Index)
		mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
		mux.HandleFunc("/debug/pprof/trace", pprof.Trace)
		a.serveClients(func() error { return serveHTTP(ctx, a.watch(ctx, "GO_PPROF", ln), mux) })
	}
}

func serveHTTP(ctx context.Context, ln net.Listener, handler http.Handler) error {
	server := &http.Server{Handler: handler, ReadHeaderTimeout: 10 * time.Second, IdleTimeout: time.Minute}
	return listen.ServeHTTP(ctx, ln, server)
}
