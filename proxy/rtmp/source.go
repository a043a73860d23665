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
	up, err := player.openUpstream(ctx, session, play)
	if err != nil {
		return nil, err
	}

	f := &feed{
		originConn: up, timeout: s.config.StepTimeout,
		redirect: func(status error) (*originConn, error) { return player.followRedirects(ctx, status, play) },
		attach:   func(conn *rtmpwire.Conn) *inbox { return startInbox(ctx, s.config.Engine, conn) },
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
	connect := rtmpwire.Object{Props: []rtmpwire.Property{
		{Name: "app", Value: app},
		{Name: "flashVer", Value: "LNX 9,0,124,2"},
		{Name: "tcUrl", Value: "rtmp://" + host + "/" + app},
		{Name: "fpad", Value: false},
		{Name: "capabilities", Value: 15.0},
		{Name: "audioCodecs", Value: 4071.0},
		{Name: "videoCodecs", Value: 252.0},
		{Name: "videoFunction", Value: 1.0},
		{Name: "fourCcList", Value: allCodecs()},
	}}
	if ask.Page != "" {
		connect.Set("pageUrl", ask.Page)
	}
	if ask.Hops != "" {
		connect.Set(hop.Property, ask.Hops)
	}
	create := rtmpwire.Command{Name: "createStream", Transaction: 2}
	play := rtmpwire.Command{Name: "play", Transaction: 3, StreamID: 1, Args: []any{name}}
	player := &client{
		config: &s.config, addr: ask.Client, maxTransaction: play.Transaction, app: app, tcURL: connect.Text("tcUrl"),
		connect: rtmpwire.Command{Name: "connect", Transaction: 1, Object: connect},
		prelude: []rawCommand{{create, create.Message(rtmpwire.CSIDCommand)}},
	}
	return player, start{rawCommand: rawCommand{play, play.Message(rtmpwire.CSIDStatus)}, forEdge: true}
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
