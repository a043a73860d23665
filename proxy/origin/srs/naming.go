package srs

import (
	"cmp"
	"context"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/inet/urltext"
	"srsx/proxy/origin/kind"
	"srsx/proxy/transport/rtmpwire"
	"srsx/proxy/transport/uplink"
)

const (
	stepTimeout = time.Second
	// announcementTTL is short, because SRS forgets a stream without clients within seconds. Until
	// then the first viewer keeps the stream for the others.
	announcementTTL = time.Second
	maxRemembered   = 16 << 10 // streams
)

// Namer makes SRS name a stream's files correctly.
//
// SRS 6.0.155 to 6.0.157 and 7.0.14 to 7.0.18 name them after the first request for the stream,
// with its extension. If a viewer of cam.flv comes before the encoder, HLS is written as
// cam.flv.m3u8 for as long as the stream lasts. So a Namer announces the plain name by RTMP first.
// That publishes nothing and calls neither on_publish nor on_play.
type Namer struct {
	profiles  kind.Profiles
	uplink    *uplink.Dialer
	announced *memo[announcement, struct{}]
}

type process struct {
	origin      lb.OriginID
	incarnation lb.Incarnation
}

type announcement struct {
	process
	host, app, name string
}

// NewNamer returns a namer. It is safe for concurrent use.
func NewNamer(profiles kind.Profiles, dialer *uplink.Dialer) *Namer {
	return &Namer{profiles, dialer, newMemo[announcement, struct{}](announcementTTL)}
}

// BeforeRequest runs before a session sends its request to an origin. It takes at most three seconds.
// After a failure the request goes ahead as it would without a proxy.
func (n *Namer) BeforeRequest(ctx context.Context, o lb.Origin, r proxy.Request) {
	isLiveBody := r.Protocol == lb.HTTP && r.Movable && r.Kind != "hls"
	if !isLiveBody || len(o.Endpoints.RTMP) == 0 || len(o.Endpoints.HTTP) == 0 {
		return
	}
	if !n.profiles.Await(ctx, o).MisnamesFiles {
		return
	}
	ctx = context.WithoutCancel(ctx) // other viewers wait for the same result
	host := r.Stream.VHost
	if host == lb.DefaultVHost {
		host = cmp.Or(urltext.SRSQuery(r.Query)["vhost"], r.Host, host)
	}
	a := announcement{process{o.ID, o.Incarnation}, host, r.Stream.App, r.Stream.Name}
	n.announced.get(a, func() (struct{}, bool) { return struct{}{}, a.send(ctx, n.uplink, o.Endpoints.RTMP[0]) == nil })
}

// send starts as an encoder does. SRS has created the stream when it answers FCPublish.
func (a announcement) send(ctx context.Context, dialer *uplink.Dialer, endpoint string) error {
	deadline := time.Now().Add(stepTimeout)
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()

	tcp, err := dialer.Dial(ctx, endpoint)
	if err != nil {
		return err
	}
	defer tcp.Close()
	conn := rtmpwire.NewConn(tcp, stepTimeout)
	_ = conn.SetReadDeadline(deadline) // the read reports a closed connection
	err = rtmpwire.Connect(conn)
	if err != nil {
		return err
	}
	app := rtmpwire.Object{Props: []rtmpwire.Property{{Name: "app", Value: a.app}, {Name: "tcUrl", Value: "rtmp://" + a.host + "/" + a.app}}}
	const last = 3 // transaction
	conn.QueueCommand(rtmpwire.Command{Name: "connect", Transaction: 1, Object: app})
	conn.QueueCommand(rtmpwire.Command{Name: "releaseStream", Transaction: 2, Args: []any{a.name}})
	conn.QueueCommand(rtmpwire.Command{Name: "FCPublish", Transaction: last, Args: []any{a.name}})
	for {
		m, err := conn.ReadMessage()
		if err != nil {
			return err
		}
		if reply, _ := rtmpwire.ParseCommand(m); reply.Transaction == last { // anything else has none
			return nil
		}
	}
}
