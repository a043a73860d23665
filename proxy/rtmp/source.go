package rtmp

import (
	"context"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/proxy/inet/urltext"
	"srsx/proxy/transport/hop"
	"srsx/proxy/transport/rtmpwire"
	"srsx/proxy/transport/uplink"
)

// Source is the [edge.Source] that plays streams over RTMP.
type Source struct{ config Config }

// NewSource returns a source. It uses only the engine, and the settings that concern origins.
func NewSource(config Config) *Source { return &Source{config: NewServer(config).config} }

// Open implements edge.Source.
func (s *Source) Open(ctx context.Context, session proxy.Session, ask edge.Request) (edge.Feed, error) {
	player, play := s.player(session.Origin(), ask)
	// A name that a viewer has escaped must not turn into another one upstream.
	target, err := player.identify(play.command)
	if err != nil || target.Upstream.App != ask.Upstream.App || target.Upstream.Name != ask.Upstream.Name {
		return nil, proxy.ErrAmbiguous
	}
	player.writeForOrigin(&play)
	up, err := player.openUpstream(ctx, session, play)
	if err != nil {
		return nil, err
	}

	f := &feed{
		originConn: up, timeout: s.config.StepTimeout,
		redirect: func(status error) (*originConn, error) {
			return player.followRedirects(ctx, session.Permit(), status, play)
		},
		attach: func(conn *rtmpwire.Conn) *inbox { return startInbox(ctx, s.config.Engine, conn) },
	}
	if err := f.start(); err != nil {
		_ = f.Close()
		return nil, err
	}
	return f, nil
}

// allCodecs lists the codecs of enhanced RTMP v2. An edge decodes none, so it takes any. The wildcard
// says so too, but MediaMTX looks only for the names.
func allCodecs() rtmpwire.StrictArray {
	return rtmpwire.StrictArray{"av01", "vp08", "vp09", "avc1", "hvc1", "vvc1", "ac-3", "ec-3", "Opus", ".mp3", "fLaC", "mp4a", "*"}
}

// player returns a client without a connection, as if it had just sent play.
func (s *Source) player(origin lb.Origin, ask edge.Request) (*client, start) {
	host := ask.Upstream.VHost
	if host == lb.DefaultVHost && len(origin.Endpoints.RTMP) > 0 {
		host = uplink.Authority(origin.Endpoints.RTMP[0])
	}

	app, name := appAndName(ask)
	player, play := location{tcURL: "rtmp://" + host + "/" + app, app: app, name: name}.player()
	player.config = &s.config
	player.addr = ask.Client
	play.forEdge = true

	connect := player.connectObject()
	if ask.Page != "" {
		connect.Set("pageUrl", ask.Page)
	}
	if ask.Hops != "" {
		connect.Set(hop.Property, ask.Hops)
	}
	player.connect.Object = connect

	return player, play
}

// appAndName returns what a pull sends in connect and in play. A path of one part is an app without a name.
func appAndName(ask edge.Request) (app, name string) {
	name = ask.Upstream.Name
	if query := urltext.PullQuery(ask.Query, ask.Upstream.VHost); query != "" {
		name += "?" + urltext.WithoutSlashes(query)
	}
	if ask.Upstream.App == "" {
		return name, ""
	}
	return ask.Upstream.App, name
}
